import { options, render } from 'preact';

import { withoutControls } from '../core/text/one-line.ts';
import { App } from './app.tsx';
import { beginSession } from './session.ts';

// Preact escapes HTML, but a user's text could still reverse the words that follow it.
const next = options.vnode?.bind(options);
options.vnode = (vnode): void => {
  const props: { children?: unknown } = vnode.props;
  if (typeof vnode.type === 'string' && 'children' in props) props.children = safe(props.children);
  next?.(vnode);
};

function safe(child: unknown): unknown {
  if (Array.isArray(child)) return child.map(safe);
  return typeof child === 'string' ? withoutControls(child) : child;
}

beginSession();
render(<App />, document.body);
