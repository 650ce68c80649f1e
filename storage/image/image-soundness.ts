/** Decides, while an image is read, whether a node could start on its state (FAM-10). */
import { externalSnapshotsKey } from '../meta-rules.ts';
import { StateJudge, type JudgedCut } from '../state-judge.ts';
import type { ImageSection } from './image-reader.ts';

export class JudgedImage {
  readonly #sections: AsyncIterable<ImageSection>;
  readonly #requireSound: boolean;
  #cut: JudgedCut | null = null;
  #leftOut: readonly string[] = [];
  /** Null until the metadata has said where the snapshots are. */
  #judge: StateJudge | null = null;

  constructor(sections: AsyncIterable<ImageSection>, requireSound: boolean) {
    this.#sections = sections;
    this.#requireSound = requireSound;
  }

  /** What was found so far. */
  get problems(): readonly string[] {
    return this.#judge?.problems ?? [];
  }

  /** @throws `state.unsound` before yielding the section after the one that reveals the problem */
  async *sections(): AsyncGenerator<ImageSection> {
    for await (const section of this.#sections) {
      this.#see(section);
      if (this.#requireSound) this.#judge?.require('import', 'the image');
      yield section;
    }
  }

  #see(section: ImageSection): void {
    if (section.kind === 'header') this.#cut = section.header.cut;
    if (section.kind === 'leftOut') this.#leftOut = section.texts;
    if (section.kind === 'meta' && this.#cut !== null) {
      const hasExternalSnapshots = section.meta.auxiliary.has(externalSnapshotsKey);
      this.#judge = new StateJudge({ ...this.#cut, hasExternalSnapshots });
      this.#judge.found(this.#leftOut);
    }
    if (section.kind === 'entries') this.#judge?.entries(section.batch);
    if (section.kind === 'snapshot') this.#judge?.end(section.meta);
  }
}
