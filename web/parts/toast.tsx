/** A message that confirms a request, and goes away by itself. */
import { signal } from '@preact/signals';

const shownMs = 5_000;

const message = signal<string | null>(null);
let timer: ReturnType<typeof setTimeout> | undefined;

export function announce(text: string): void {
  clearTimeout(timer);
  message.value = text;
  timer = setTimeout(() => (message.value = null), shownMs);
}

export function Toast() {
  return <div role="status">{message.value !== null && <p class="toast">{message.value}</p>}</div>;
}
