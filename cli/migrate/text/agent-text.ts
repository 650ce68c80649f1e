/** The plan's lines about agents that differ from this installation. */
import type { Upload } from '../../../remote/upload.ts';

interface Served {
  readonly name: string;
  readonly upload: Upload | null;
}

/** One paragraph for each upload that has downloaded parts. */
export function agentNotes(machines: readonly Served[]): string[] {
  return [...new Set(machines.map(({ upload }) => upload))].flatMap((upload) => {
    if (upload?.contents === undefined) return [];
    const { runtime, fetched } = upload.contents;
    const lines = [
      runtime.source !== undefined && `runs on Node from ${runtime.source}`,
      fetched.length > 0 &&
        `has these packages from npm's registry, checked against the lockfile: ${fetched.join(', ')}`,
    ].filter((line) => line !== false);
    const names = machines.filter((one) => one.upload === upload).map(({ name }) => name);
    const heading = `The agent for ${upload.needs.platform} (${names.join(', ')})`;
    return lines.length === 0 ? [] : [heading, ...lines].join('\n  ');
  });
}
