/**
 * A stand-in for a family whose module this process has not loaded. The control plane passes the
 * URIs of such a family on to a machine, which judges them. It knows only what holds for every
 * family of a module: one URI names the instance, and its path is the instance's directory.
 */
import { fail } from '../../core/errors.ts';
import type { Family, InstanceUris } from '../contracts.ts';
import { FamilyRegistry } from '../family-registry.ts';
import { absolutePath, isScheme, parseUri } from '../uris/instance-uris.ts';

/** The same families, and a stand-in for every other scheme. The stand-ins open nothing. */
export function withUnloadedFamilies(registry: FamilyRegistry): FamilyRegistry {
  const { families, modules, schemes } = registry;
  return new FamilyRegistry(families, {
    modules,
    otherwise: (scheme) =>
      isScheme(scheme) ? unloadedFamily(scheme, schemes.join(', ')) : undefined,
  });
}

function unloadedFamily(scheme: string, known: string): Family {
  const refuse = ({ log }: InstanceUris) =>
    Promise.reject(fail('uri.unknown-scheme', { uri: log, scheme, known }));
  const pathOf = (uri: string) => absolutePath(parseUri(uri).parameter);
  return {
    name: scheme,
    schemes: [scheme],
    formatVersion: 'unknown',
    limits: {
      minIndex: 0n,
      maxIndex: 2n ** 63n - 2n,
      maxPayloadBytes: Infinity,
      noOpPayload: true,
      votedFor: () => null,
      path: () => null,
    },
    expand: (uri) => ({ log: uri, meta: uri, snapshot: uri }),
    places: ({ log, meta, snapshot }) => {
      const paths = new Set([log, meta, snapshot].filter((uri) => uri !== '').map(pathOf));
      return [...paths].map((path) => ({ role: 'all', path, shared: false }));
    },
    relocate: (uris, move) => {
      const moved = (uri: string) => (uri === '' ? '' : `${scheme}://${move(pathOf(uri))}`);
      const { log, meta, snapshot } = uris;
      return { ...uris, log: moved(log), meta: moved(meta), snapshot: moved(snapshot) };
    },
    open: refuse,
    stage: refuse,
    occupied: refuse,
  };
}
