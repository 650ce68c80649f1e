/** Small changes that make the server's texts fit the page. */

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** The scheme of a URI; any other text as it is. */
export function familyOf(uri: string): string {
  return uri.split('://', 1)[0] ?? uri;
}

/** Abbreviates digests, as Git does. */
export function withShortDigests(text: string): string {
  return text.replaceAll(/\b([\da-f]{12})[\da-f]{52}\b/g, '$1…');
}

/** `ada` for `ada (token 6cd6…)`. */
export function personOf(by: string): string {
  return by.replace(/ \(token [\da-f-]+\)$/, '');
}
