/** Decides, while an image is read, whether a node could start on its state (FAM-10). */
import { StateJudge } from '../state-judge.ts';
import type { ImageSection } from './image-reader.ts';

export class JudgedImage {
  readonly #sections: AsyncIterable<ImageSection>;
  readonly #requireSound: boolean;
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
      // The section that lists what was left out follows the header.
      if (this.#requireSound && section.kind !== 'header') {
        this.#judge?.require('import', 'the image');
      }
      yield section;
    }
  }

  #see(section: ImageSection): void {
    if (section.kind === 'header') this.#judge = new StateJudge(section.header.cut);
    if (section.kind === 'leftOut') this.#judge?.found(section.texts);
    if (section.kind === 'entries') this.#judge?.entries(section.batch);
    if (section.kind === 'snapshot') this.#judge?.end(section.meta);
  }
}
