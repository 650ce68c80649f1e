/**
 * Fills the placeholders of a PromQL query, such as `{{cluster}}`. A placeholder must be inside a
 * quoted string, where its value is escaped, so that no name or label can change the query. Pure.
 */

/** A comment, a raw string, or a quoted string with the operator that makes it a regex. */
const tokens = /#.*|`[^`]*`|([=!]~\s*)?("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')/g;
const placeholders = /\{\{\s*([^{}]*?)\s*\}\}/g;
const known = /^(fleet|cluster|member|host|moment|labels\.[\w.-]+)$/;

/** @param valueOf returns a placeholder's value */
export function fillQuery(query: string, valueOf: (name: string) => string): string {
  return query.replace(tokens, (token, matcher?: string, quoted?: string) => {
    if (quoted === undefined) return token;
    return token.replace(placeholders, (_all, name: string) => {
      const value = valueOf(name);
      const text = matcher === undefined ? value : value.replaceAll(/[\\.+*?()|[\]{}^$]/g, '\\$&');
      return text.replaceAll(/[\\"'\p{Cc}]/gu, escaped);
    });
  });
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}

export function placeholdersOf(query: string): string[] {
  const names: string[] = [];
  fillQuery(query, (name) => String(names.push(name)));
  return names;
}

/** Null if every placeholder can be filled. */
export function templateProblem(query: string): string | null {
  const unknown = placeholdersOf(query).find((name) => !known.test(name));
  if (unknown !== undefined)
    return `has the unknown placeholder {{${unknown}}}: use fleet, cluster, member, host, moment or labels.<name>`;
  const uncommented = query.replace(tokens, (token) => (token.startsWith('#') ? '' : token));
  const [outside] = fillQuery(uncommented, () => '').match(placeholders) ?? [];
  return outside === undefined ? null : `has ${outside} outside a string: write "${outside}"`;
}
