import type { ComponentChildren } from 'preact';

/** A box with a heading. */
export function Panel({
  title,
  note,
  children,
}: {
  readonly title: string;
  /** Shown opposite the title. */
  readonly note?: ComponentChildren;
  readonly children: ComponentChildren;
}) {
  return (
    <section class="panel">
      <div class="panel-head">
        <h2>{title}</h2>
        {note != null && <small>{note}</small>}
      </div>
      {children}
    </section>
  );
}

export function Loading() {
  return (
    <p role="status" class="soft">
      Loading …
    </p>
  );
}
