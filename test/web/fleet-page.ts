/** A fleet with its API and its stored inventory, and the people who look at its page. */
import { randomUUID } from 'node:crypto';

import type { BrowserContextOptions, Locator, Page } from 'playwright-core';
import { expect } from 'vitest';

import { openControlStore } from '../../control/store/control-store.ts';
import type { Role } from '../../core/roles.ts';
import { runCli } from '../cli/run-cli.ts';
import { FleetEnvironment } from '../e2e/fleet/fleet-environment.ts';
import { TestBrowser } from './browser.ts';

interface Visitor extends BrowserContextOptions {
  readonly role?: Role;
  readonly name?: string;
}

export class FleetPage {
  readonly fleet: FleetEnvironment;
  readonly browser: TestBrowser;

  static async start(shape: Parameters<typeof FleetEnvironment.create>[0]): Promise<FleetPage> {
    const site = new FleetPage(
      ...(await Promise.all([FleetEnvironment.create(shape), TestBrowser.start()])),
    );
    try {
      await site.fleet.run([...site.fleet.processes, 'api']);
      await site.putInventory();
      return site;
    } catch (error) {
      await site.close();
      throw error;
    }
  }

  private constructor(fleet: FleetEnvironment, browser: TestBrowser) {
    this.fleet = fleet;
    this.browser = browser;
  }

  async token(role: Role = 'admin', name: string = randomUUID()): Promise<string> {
    const store = await openControlStore({ controlDir: this.fleet.controlDir });
    const { secret } = await store.tokens.create({
      name,
      role,
      createdBy: 'test',
      expiresAt: null,
    });
    await store.close();
    return secret;
  }

  /** Runs a command through the API. */
  async cli(...args: string[]): Promise<string> {
    const env = { QUORUMSHIFT_API: this.fleet.apiUrl, QUORUMSHIFT_API_TOKEN: await this.token() };
    const { code, stdout, stderr } = await runCli(args, { env });
    expect(code, stderr).toBe(0);
    return stdout.toString();
  }

  async putInventory(): Promise<void> {
    await this.cli('inventory', 'put', this.fleet.path('inventory.yaml'));
  }

  /** Signs in, in a tab of the test's own. */
  async open(path: string, { role, name, ...options }: Visitor = {}): Promise<Page> {
    const address = `${this.fleet.apiUrl}/#token=${await this.token(role, name)}`;
    const page = await this.browser.open(address, options);
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
    await this.go(page, path);
    return page;
  }

  async go(page: Page, path: string): Promise<void> {
    await page.goto(`${this.fleet.apiUrl}/#${path}`);
  }

  async close(): Promise<void> {
    await this.browser.close();
    await this.fleet.close();
  }
}

/** The last button of this name, because a dialog's button comes last. */
export function button(page: Page, name: string): Locator {
  return page.getByRole('button', { name, exact: true }).last();
}

export async function fill(page: Page, fields: Readonly<Record<string, string>>): Promise<void> {
  for (const [label, text] of Object.entries(fields))
    await page.getByLabel(label, { exact: true }).fill(text);
}

/** Presses a button, fills its dialog, and sends that. */
export async function act(
  page: Page,
  label: string,
  fields: Readonly<Record<string, string>> = {},
): Promise<void> {
  await button(page, label).click();
  await fill(page, fields);
  await page.getByRole('dialog').getByRole('button', { name: label, exact: true }).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

/** Waits until the element has this text. A failure shows what it has instead. */
export async function shows(element: Locator, text: string | RegExp): Promise<void> {
  await expect.poll(async () => (await element.allInnerTexts()).join('\n')).toMatch(text);
}
