/** A real Chromium with the web page of an API that runs. */
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';

import { chromium, type Browser, type BrowserContextOptions, type Page } from 'playwright-core';
import { onTestFinished } from 'vitest';

import { timeLimits } from '../setup/time-limits.ts';
import { findOnPath } from '../setup/toolchain.ts';

const axe = createRequire(import.meta.url).resolve('axe-core/axe.min.js');

/**
 * What the browser says by itself of an answer that an agent or worker was too busy for. The page
 * tells its reader, and asks again.
 */
const tooLate = /^Failed to load resource: the server responded with a status of 50[34]/;

export class TestBrowser {
  readonly #browser: Browser;
  /** What the page's console says; nothing is expected there. */
  readonly complaints: string[] = [];

  static async start(): Promise<TestBrowser> {
    const executablePath = findOnPath('chromium');
    if (executablePath === undefined) throw new Error('no Chromium: skip this suite by missing()');
    const launched = await chromium.launch({
      executablePath,
      // Tests run as root, and in sandboxes of their own.
      args: ['--no-sandbox', '--disable-lcd-text'],
    });
    return new TestBrowser(launched);
  }

  private constructor(browser: Browser) {
    this.#browser = browser;
  }

  /**
   * Opens the address in a tab of the test's own, which is signed in if the address has a token.
   */
  async open(address: string, options: BrowserContextOptions = {}): Promise<Page> {
    const context = await this.#browser.newContext(options);
    context.setDefaultTimeout(timeLimits.wait);
    onTestFinished(() => context.close());
    const page = await context.newPage();
    page.on('console', (message) => {
      if (tooLate.test(message.text())) return;
      this.complaints.push(`${message.text()} (${message.location().url})`);
    });
    page.on('pageerror', (error) => this.complaints.push(String(error.stack)));
    await page.goto(address);
    return page;
  }

  async close(): Promise<void> {
    await this.#browser.close();
  }
}

/** What axe finds wrong with the page as it is now. */
export async function accessibilityProblems(page: Page): Promise<string[]> {
  const isLoaded = await page.evaluate<boolean>(`typeof axe !== 'undefined'`);
  if (!isLoaded) await page.evaluate(await readFile(axe, 'utf8'));
  const found: { violations: { id: string; help: string; nodes: { html: string }[] }[] } =
    await page.evaluate(`axe.run({ resultTypes: ['violations'] })`);
  return found.violations.map(
    ({ id, help, nodes }) => `${id}: ${help}: ${nodes.map(({ html }) => html).join(' ')}`,
  );
}
