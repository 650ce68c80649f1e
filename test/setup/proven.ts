/** What the gate must prove. test/tidy/suites checks its sources, and `npm test` its results. */

/** The gate runs at least one of the files of each kind. */
export const kinds = {
  Go: /^integrations\/go\//,
  'C++': /^integrations\/cpp\//,
  crash: /crash\.test/,
  'power loss': /power-loss\.test/,
  soak: /^soak\/.*soak\.test/,
  browser: /^web\/(?!screenshots)/,
  simulator: /^simulation\//,
  replay: /^e2e\/replay/,
  handover: /^worker\/handover/,
  kill: /^e2e\/failures\/kill/,
  'live migration': /^e2e\/replica\/live/,
  'in place': /^e2e\/in-place\//,
  signing: /^e2e\/signing\/signed/,
  'signed fleet on a real Consul': /^e2e\/hashicorp\/signed-fleet/,
  'files of Consul, Nomad and Vault': /^storage\/families\/hashicorp\/fixtures/,
  schedule: /^e2e\/signing\/followed-inventory/,
  'own family': /^storage\/families\/modules\/family-modules/,
  demo: /^e2e\/demo/,
};

export interface TestOutcome {
  /** Below `test/`. */
  readonly file: string;
  readonly name: string;
  readonly hasPassed: boolean;
}

export function clausesIn(text: string): string[] {
  return text.match(/\[[A-Z]+-?\d+\]/g) ?? [];
}

/** The clauses and kinds of which no test has passed. */
export function unproven(tests: readonly TestOutcome[]): string[] {
  const passed = tests.filter(({ hasPassed }) => hasPassed);
  const named = new Set(tests.flatMap(({ name }) => clausesIn(name)));
  const proven = new Set(passed.flatMap(({ name }) => clausesIn(name)));
  const absent = Object.entries(kinds).filter(
    ([, kind]) => !passed.some(({ file }) => kind.test(file)),
  );
  return [...[...named].filter((clause) => !proven.has(clause)), ...absent.map(([name]) => name)];
}
