/** Beyond this, a list of names is no longer read. */
const mostNames = 24;

/** The members or clusters that an action concerns. */
export function Concerned({
  title,
  names,
  count = names.length,
}: {
  readonly title: string;
  readonly names: readonly string[];
  /** If the page does not know all of them by name. */
  readonly count?: number;
}) {
  const shown = names.slice(0, mostNames);
  return (
    <>
      <h3>{title}</h3>
      <ul class="chips">
        {shown.map((name) => (
          <li key={name}>{name}</li>
        ))}
        {count === 0 && <li>none</li>}
        {count > shown.length && <li>and {count - shown.length} more</li>}
      </ul>
    </>
  );
}
