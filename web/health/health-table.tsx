/** One sortable row for each cluster. A row opens to show the cluster's history and members. */
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';

import { bytesText } from '../../core/text/amount-text.ts';
import {
  ageText,
  earlierUsageMs,
  hasFailedRun,
  outcomeText,
  problemText,
  riskText,
  urgencyOf,
} from '../../core/view/health-view.ts';
import type { Schemas } from '../api.ts';
import { now } from '../clock.ts';
import { FoundList } from '../parts/found-list.tsx';
import { Mark } from '../parts/mark.tsx';
import { Time } from '../parts/time.tsx';
import { capitalized } from '../wording.ts';
import { SizeHistory } from './size-history.tsx';

type Row = Schemas['ClusterHealth'];

const tones = {
  healthy: 'done',
  unhealthy: 'failed',
  migrating: 'moving',
  unknown: 'waits',
} as const;

const sortKeys = {
  Cluster: (row) => row.cluster,
  Health: urgencyOf,
  Family: (row) => row.usage?.families.join() ?? '',
  Size: (row) => row.usage?.bytes ?? -1,
  Reclaimable: (row) => row.usage?.reclaimableBytes ?? -1,
  'Fullest disk': (row) => row.usage?.diskPercent ?? -1,
  'Last result': (row) => row.lastResult?.atMs ?? 0,
  'Next run': (row) => row.nextRun?.atMs ?? Infinity,
} satisfies Record<string, (row: Row) => number | string>;

type Column = keyof typeof sortKeys;

const columns = Object.keys(sortKeys) as Column[];
const ascendingFirst = new Set<Column>(['Cluster', 'Family', 'Next run']);

export function HealthTable({
  rows,
  textOf,
  detailsOf,
}: {
  readonly rows: readonly Row[];
  readonly textOf: (cluster: string) => string;
  readonly detailsOf: (cluster: string) => ComponentChildren;
}) {
  const [{ by, sign }, setOrder] = useState<{ by: Column; sign: number }>({
    by: 'Health',
    sign: -1,
  });
  const keyOf = sortKeys[by];
  const sorted = rows.toSorted(
    (a, b) => sign * (Number(keyOf(a) > keyOf(b)) - Number(keyOf(a) < keyOf(b))),
  );
  const sortBy = (column: Column) =>
    setOrder({ by: column, sign: column === by ? -sign : ascendingFirst.has(column) ? 1 : -1 });
  const direction = sign > 0 ? 'ascending' : 'descending';
  return (
    <FoundList
      items={sorted}
      label="Search by name, label or machine"
      textOf={({ cluster }) => textOf(cluster)}
      atOnce={50}
    >
      {(shown) => (
        <section class="panel figures" aria-label="Clusters">
          <table>
            <thead>
              <tr>
                {columns.map((column) => (
                  <th key={column} scope="col" aria-sort={column === by ? direction : 'none'}>
                    <button type="button" onClick={() => sortBy(column)}>
                      {column}
                    </button>
                  </th>
                ))}
              </tr>
            </thead>
            {shown.map((row) => (
              <ClusterRows key={row.cluster} row={row}>
                {detailsOf(row.cluster)}
              </ClusterRows>
            ))}
          </table>
        </section>
      )}
    </FoundList>
  );
}

function ClusterRows({
  row,
  children,
}: {
  readonly row: Row;
  readonly children: ComponentChildren;
}) {
  const { cluster, health, checkedMs, usage, lastResult, nextRun, problems } = row;
  const [isOpen, setOpen] = useState(false);
  const notes = problems.map((one) => problemText(one, Date.now()));
  if (lastResult?.reason) notes.push(`Last result: ${lastResult.reason}`);
  const shown = isOpen ? notes : notes.slice(0, 2);
  return (
    <tbody>
      <tr>
        <th scope="row">
          <button
            type="button"
            aria-expanded={isOpen}
            aria-label={cluster}
            onClick={() => setOpen(!isOpen)}
          >
            {cluster}
          </button>
        </th>
        <Aged atMs={checkedMs}>
          <Mark
            tone={tones[health]}
            text={checkedMs === null ? 'Not checked yet' : capitalized(health)}
          />
        </Aged>
        <Aged>{usage?.families.join(', ')}</Aged>
        <Aged atMs={earlierUsageMs(row)}>{usage && bytesText(usage.bytes)}</Aged>
        <Aged>{usage?.reclaimableBytes == null ? null : bytesText(usage.reclaimableBytes)}</Aged>
        <Aged>{usage && `${usage.diskPercent} % on ${usage.diskHost}`}</Aged>
        {hasFailedRun(row) ? (
          <td>
            <Mark tone="failed" text="Failed, still open" />
          </td>
        ) : (
          <Aged atMs={lastResult?.atMs}>{lastResult && capitalized(outcomeText(lastResult))}</Aged>
        )}
        <td>
          {nextRun === null ? '–' : <Time at={nextRun.atMs} />}
          {nextRun && (
            <small>
              {nextRun.schedule}
              {riskText(row)}
            </small>
          )}
        </td>
      </tr>
      {(isOpen || notes.length > 0) && (
        <tr>
          <td colSpan={columns.length}>
            {shown.map((text) => (
              <p key={text}>
                <Mark tone="asks" text={text} />
              </p>
            ))}
            {shown.length < notes.length && <small>and {notes.length - shown.length} more</small>}
            {isOpen && <SizeHistory cluster={cluster} checkedMs={checkedMs} />}
            {isOpen && children}
          </td>
        </tr>
      )}
    </tbody>
  );
}

function Aged({
  atMs,
  children,
}: {
  readonly atMs?: number | null | undefined;
  readonly children: ComponentChildren;
}) {
  return (
    <td>
      {children ?? '–'}
      {children != null && atMs != null && <small>{ageText(now.value - atMs)}</small>}
    </td>
  );
}
