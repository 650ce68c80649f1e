/** The page's current route, from the URL fragment, such as `#/clusters/kv`. */
import { signal } from '@preact/signals';

export type RunKind = 'fleet' | 'cluster' | 'replica';

export type Route =
  | {
      readonly page:
        | 'overview'
        | 'machines'
        | 'schedules'
        | 'freezes'
        | 'inventory'
        | 'reports'
        | 'unknown';
    }
  /** `#/audit?by=ann` has its filters in the query. */
  | { readonly page: 'audit'; readonly query: string }
  /** `#/start/cluster/kv` has the names `cluster` and `kv`. */
  | { readonly page: 'start'; readonly names: readonly string[] }
  | { readonly page: 'fleet' | 'cluster'; readonly name: string }
  /** `#/reports/fleet/prod/r1` has the kind, the name and, except for the newest run, its id. */
  | {
      readonly page: 'report';
      readonly kind: RunKind;
      readonly name: string;
      readonly id: string | null;
    }
  | { readonly page: 'replica'; readonly cluster: string; readonly member: string };

export const route = signal<Route>(routeOf(location.hash));

addEventListener('hashchange', () => {
  route.value = routeOf(location.hash);
  scrollTo(0, 0);
});

/** Builds the link to a run's screen. A replica's name has the form `kv/n1`. */
export function linkTo(kind: RunKind, name: string): string {
  return `#/${kind}s/${name.split('/').map(encodeURIComponent).join('/')}`;
}

export function reportLink(kind: RunKind, name: string, id: string | null = null): string {
  return `#/reports/${[kind, name, id ?? []].flat().map(encodeURIComponent).join('/')}`;
}

function routeOf(hash: string): Route {
  const [path = '', query = ''] = hash.split('?');
  const [first = '', ...names] = path.replace(/^#\/?/, '').split('/').map(decoded);
  const [name = '', member = ''] = names;
  // A token is in the fragment only for a moment (session.ts).
  if (first === '' || first.startsWith('token=')) return { page: 'overview' };
  if (first === 'fleets' && name !== '') return { page: 'fleet', name };
  if (first === 'clusters' && name !== '') return { page: 'cluster', name };
  if (first === 'replicas' && member !== '') return { page: 'replica', cluster: name, member };
  if (
    first === 'reports' &&
    member !== '' &&
    (name === 'fleet' || name === 'cluster' || name === 'replica')
  )
    return { page: 'report', kind: name, name: member, id: names[2] ?? null };
  if (first === 'start') return { page: 'start', names };
  if (first === 'audit') return { page: first, query };
  if (first === 'machines' || first === 'freezes') return { page: first };
  if (first === 'schedules' || first === 'inventory' || first === 'reports') return { page: first };
  return { page: 'unknown' };
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return '';
  }
}
