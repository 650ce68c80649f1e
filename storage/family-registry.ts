/** Families by URI scheme. No code elsewhere knows a family by name (FAM-6). */
import { fail } from '../core/errors.ts';
import type {
  Family,
  FamilyLimits,
  Instance,
  InstanceUris,
  OpenContext,
  OpenMode,
  StagingInstance,
} from './contracts.ts';
import { parseUri, withoutOptions } from './uris/instance-uris.ts';

export interface RegistryOptions {
  /** The modules that its families were loaded from, for child processes to load too. */
  readonly modules?: readonly string[];
  /** Makes the family of any other scheme. If absent, other schemes are refused. */
  readonly otherwise?: (scheme: string) => Family | undefined;
}

export class FamilyRegistry {
  readonly modules: readonly string[];
  readonly schemes: readonly string[];
  readonly #byScheme = new Map<string, Family>();
  readonly #otherwise: RegistryOptions['otherwise'];

  constructor(families: readonly Family[], options: RegistryOptions = {}) {
    this.modules = options.modules ?? [];
    this.#otherwise = options.otherwise;
    for (const family of families) {
      for (const scheme of family.schemes) this.#byScheme.set(scheme, family);
    }
    this.schemes = [...this.#byScheme.keys()];
  }

  get families(): readonly Family[] {
    return [...new Set(this.#byScheme.values())];
  }

  /**
   * The one family of the three URIs.
   * @throws `uri.invalid`, `uri.unknown-scheme`, `uri.mixed-families`
   */
  familyOf(uris: InstanceUris): Family {
    const given = [uris.log, uris.meta, uris.snapshot].filter((uri) => uri !== '');
    const [family, ...others] = given.map((uri) => this.#familyOfUri(uri));
    if (family === undefined || others.some(({ name }) => name !== family.name)) {
      throw fail('uri.mixed-families', { actual: given.join(', ') });
    }
    return family;
  }

  /** The instance that a short form such as `local:///data/a` names. */
  expand(uri: string): InstanceUris {
    const family = this.#familyOfUri(uri);
    return family.expand(family.readsOptions === true ? uri : withoutOptions(uri));
  }

  limitsOf(uris: InstanceUris): FamilyLimits {
    const family = this.familyOf(uris);
    return family.limitsAt?.(uris) ?? family.limits;
  }

  async open(uris: InstanceUris, mode: OpenMode, context: OpenContext): Promise<Instance> {
    return this.familyOf(uris).open(uris, mode, context);
  }

  async stage(uris: InstanceUris, context: OpenContext): Promise<StagingInstance> {
    return this.familyOf(uris).stage(uris, context);
  }

  #familyOfUri(uri: string): Family {
    const { scheme } = parseUri(uri);
    const family = this.#byScheme.get(scheme) ?? this.#otherwise?.(scheme);
    if (family === undefined) {
      const known = this.schemes.join(', ');
      throw fail('uri.unknown-scheme', { uri, scheme, known });
    }
    return family;
  }
}

/** Whether the family's files are those of a Raft library, which opens them without Quorumshift. */
export function hasForeignFormat(family: Family): boolean {
  if (family.inProcess !== undefined) return false;
  return family.logRange !== undefined || family.programLock !== undefined;
}
