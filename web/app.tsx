import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';

import { FreezeBanner } from './freezes/banner.tsx';
import { Audit } from './pages/audit.tsx';
import { Cluster } from './pages/cluster.tsx';
import { Fleet } from './pages/fleet.tsx';
import { Freezes } from './pages/freezes.tsx';
import { Inventory } from './pages/inventory.tsx';
import { Machines } from './pages/machines.tsx';
import { Overview } from './pages/overview.tsx';
import { Replica } from './pages/replica.tsx';
import { Report } from './pages/report.tsx';
import { Reports } from './pages/reports.tsx';
import { Schedules } from './pages/schedules.tsx';
import { SignIn } from './pages/sign-in.tsx';
import { Age, OldData } from './parts/age.tsx';
import { Toast } from './parts/toast.tsx';
import { route, type Route } from './route.ts';
import { grantsText, identity, sessionToken, signInReason, signOut } from './session.ts';
import { Start } from './start/start.tsx';
import { capitalized } from './wording.ts';

const sections = [
  { page: 'overview', link: '#/', text: 'Overview' },
  { page: 'inventory', link: '#/inventory', text: 'Inventory' },
  { page: 'machines', link: '#/machines', text: 'Machines' },
  { page: 'schedules', link: '#/schedules', text: 'Schedules' },
  { page: 'freezes', link: '#/freezes', text: 'Freezes' },
  { page: 'audit', link: '#/audit', text: 'Audit log' },
] as const;

export function App() {
  const who = identity.value;
  const title = who === null ? 'Sign in' : titleOf(route.value);
  useEffect(() => void (document.title = `${title} · Quorumshift`), [title]);
  if (who === null) return signInReason.value === null ? <></> : <SignIn />;
  return (
    <>
      <header>
        <a class="skip" href="#main" onClick={toMain}>
          Skip to the content
        </a>
        <a class="brand" href="#/">
          Quorumshift
        </a>
        <nav aria-label="Sections">
          {sections.map(({ page, link, text }) => (
            <a key={page} href={link} aria-current={sectionOf(route.value) === page && 'page'}>
              {text}
            </a>
          ))}
        </nav>
        <div class="account">
          <Age />
          <span class="who">
            {who.name} <small>{grantsText()}</small>
          </span>
          {sessionToken() !== null && (
            <button type="button" class="link" onClick={() => signOut('You have signed out.')}>
              Sign out
            </button>
          )}
        </div>
      </header>
      <main id="main" tabIndex={-1}>
        {who.warning !== undefined && (
          <p class="callout tone-failed">You can only read, because {who.warning}.</p>
        )}
        <OldData />
        <FreezeBanner />
        {pageOf(route.value)}
        <Toast />
      </main>
    </>
  );
}

function pageOf(at: Route): ComponentChildren {
  switch (at.page) {
    case 'overview':
      return <Overview />;
    case 'fleet':
      return <Fleet key={at.name} name={at.name} />;
    case 'cluster':
      return <Cluster key={at.name} name={at.name} />;
    case 'replica':
      return <Replica key={`${at.cluster}/${at.member}`} cluster={at.cluster} member={at.member} />;
    case 'report':
      return <Report key={location.hash} {...at} />;
    case 'start':
      return <Start key={at.names.join('/')} names={at.names} />;
    case 'machines':
      return <Machines />;
    case 'schedules':
      return <Schedules />;
    case 'freezes':
      return <Freezes />;
    case 'inventory':
      return <Inventory />;
    case 'audit':
      return <Audit query={at.query} />;
    case 'reports':
      return <Reports />;
    case 'unknown':
      break;
  }
  return <Unknown />;
}

function Unknown() {
  return (
    <>
      <div class="page-head">
        <h1>There is no such page</h1>
      </div>
      <p>
        <a href="#/">Go to the overview</a>
      </p>
    </>
  );
}

function titleOf(at: Route): string {
  if (at.page === 'replica') return `Replica ${at.cluster}/${at.member}`;
  if (at.page === 'report') return `Report of ${at.kind} ${at.name}`;
  if ('name' in at) return `${capitalized(at.page)} ${at.name}`;
  if (at.page === 'reports') return 'Reports';
  if (at.page === 'start') return 'Plan and start';
  return sections.find(({ page }) => page === at.page)?.text ?? 'No such page';
}

function sectionOf({ page }: Route): Route['page'] {
  return ['fleet', 'cluster', 'replica', 'report', 'reports', 'start'].includes(page)
    ? 'overview'
    : page;
}

/** The address names where the page is, so it cannot name a place in it. */
function toMain(event: Event): void {
  event.preventDefault();
  document.querySelector<HTMLElement>('main')?.focus();
}
