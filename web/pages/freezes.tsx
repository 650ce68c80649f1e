/** Lists the freezes, and lifts and creates them. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';

import {
  isStanding,
  momentText,
  scopeText,
  zonedMomentText,
} from '../../core/migration/freezes.ts';
import { useAnswer, useChange, useTask } from '../answer.ts';
import type { Schemas } from '../api.ts';
import { FreezeForm } from '../freezes/freeze-form.tsx';
import { freezes, freezeZone, readFreezes } from '../freezes/freezes.ts';
import { Facts } from '../parts/facts.tsx';
import { Badge } from '../parts/mark.tsx';
import { Loading } from '../parts/panel.tsx';
import { Refused } from '../parts/refused.tsx';
import { announce } from '../parts/toast.tsx';
import { identity, mayUse } from '../session.ts';
import { personOf } from '../wording.ts';

export function Freezes(): VNode {
  const { refusal } = useAnswer(readFreezes, { name: 'the freezes', everyMs: 5_000 });
  const all = freezes.value;
  return (
    <>
      <div class="page-head">
        <h1>Freezes</h1>
      </div>
      <p class="soft">
        Nothing new starts in a frozen cluster. A node that is stopped already finishes its
        migration, and starts again.
      </p>
      {refusal !== null && <Refused refusal={refusal} />}
      {all === null && refusal === null && <Loading />}
      {all?.length === 0 && <p class="calm">There are no freezes.</p>}
      {all?.map((freeze) => (
        <One key={freeze.id} freeze={freeze} />
      ))}
      {mayUse('operate', 'any') && <FreezeForm />}
    </>
  );
}

/** With UTC beside it, which is what the commands and the audit log show. */
function timeOf(ms: number): string {
  const zone = freezeZone.value;
  return zone === 'UTC' ? momentText(ms) : `${zonedMomentText(ms, zone)} (${momentText(ms)})`;
}

function One({ freeze }: { readonly freeze: Schemas['Freeze'] }): VNode {
  const { id, by, reason, fromMs, createdMs, untilMs } = freeze;
  const [isConfirming, setConfirming] = useState(false);
  const send = useChange();
  const lifting = useTask();
  const isOwn = by.replace(/ \([^(]*\)$/, '') === identity.value?.name && mayUse('operate', 'any');
  const lift = (): void =>
    lifting.run(async () => {
      await send({ path: `/v1/freezes/${id}`, method: 'DELETE' });
      announce(`Freeze ${id} is lifted.`);
      freezes.value = freezes.value?.filter((one) => one.id !== id) ?? null;
    });
  return (
    <section class="panel">
      <div class="panel-head">
        <div class="title">
          <h2>Freeze {id}</h2>
          {isStanding(freeze, Date.now()) ? (
            <Badge tone="held" text="Standing" />
          ) : (
            <Badge tone="waits" text="Coming" />
          )}
        </div>
        {(isOwn || mayUse('approve')) && !isConfirming && (
          <button type="button" onClick={() => setConfirming(true)}>
            Lift
          </button>
        )}
      </div>
      <Facts
        facts={{
          Covers: scopeText(freeze),
          Reason: reason,
          From: timeOf(fromMs ?? createdMs),
          Until: untilMs === null ? 'somebody lifts it' : timeOf(untilMs),
          'Created by': personOf(by),
        }}
      />
      {lifting.refusal !== null && <Refused refusal={lifting.refusal} />}
      {isConfirming && (
        <div class="buttons">
          <button type="button" class="main" disabled={lifting.isRunning} onClick={lift}>
            Lift it, and let the runs continue
          </button>
          <button type="button" onClick={() => setConfirming(false)}>
            Keep it
          </button>
        </div>
      )}
    </section>
  );
}
