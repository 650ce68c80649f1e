/**
 * A family with one directory, as the database families have, on the simulated disks: the instance
 * `nested://DIR` is the `local` instance at `DIR/nested`.
 */
import type { Family, InstanceUris } from '../../../storage/contracts.ts';
import { parseUri } from '../../../storage/uris/instance-uris.ts';

const pathOf = ({ log }: InstanceUris) => parseUri(log).parameter;

const expand = (uri: string) => ({ log: uri, meta: uri, snapshot: uri });

export function nestedFamily(local: Family): Family {
  const inner = (uris: InstanceUris) => local.expand(`local://${pathOf(uris)}/nested`);
  return {
    name: 'nested',
    schemes: ['nested'],
    formatVersion: local.formatVersion,
    limits: local.limits,
    expand,
    places: (uris) => [{ role: 'all', path: pathOf(uris), shared: false }],
    relocate: (uris, move) => expand(`nested://${move(pathOf(uris))}`),
    open: (uris, mode, context) => local.open(inner(uris), mode, context),
    stage: (uris, context) => local.stage(inner(uris), context),
    occupied: (uris, context) => local.occupied(inner(uris), context),
  };
}
