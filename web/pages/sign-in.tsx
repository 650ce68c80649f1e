import { useState } from 'preact/hooks';

import { signIn, signInReason } from '../session.ts';

export function SignIn() {
  const [token, setToken] = useState('');
  const reason = signInReason.value;
  const submit = (event: Event) => {
    event.preventDefault();
    if (token.trim() !== '') void signIn(token.trim());
  };
  return (
    <main class="sign-in">
      <h1 class="brand">Quorumshift</h1>
      <form class="panel" onSubmit={submit}>
        <label class="field">
          API token
          <input
            type="password"
            name="token"
            autocomplete="off"
            value={token}
            onInput={({ currentTarget }) => setToken(currentTarget.value)}
          />
        </label>
        <button type="submit" class="main">
          Sign in
        </button>
        <p role="alert">{reason}</p>
      </form>
      <p class="soft">
        An administrator can create a token with{' '}
        <code>quorumshift token create NAME --role view</code>. The token is kept only in this tab,
        until you close it.
      </p>
    </main>
  );
}
