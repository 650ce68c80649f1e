/** Finds where a compiled module can be broken, and routes each such site through switch.ts. */
import { parseAst, type ESTree } from 'vite';

interface Span {
  readonly start: number;
  readonly end: number;
}

export type Site = Span &
  (
    | { readonly kind: 'condition' | 'omission' }
    | { readonly kind: 'boundary'; readonly shifted: string }
    /** The statement runs before the previous one, which begins at `before`. */
    | { readonly kind: 'order'; readonly before: number }
  );

const shiftedOperators: Readonly<Record<string, string>> = {
  '<': '<=',
  '<=': '<',
  '>': '>=',
  '>=': '>',
};
const comparisons = new Set(['===', '!==', '<', '<=', '>', '>=']);
const predicate = /^(await )?(is|are|has|was|may)[A-Z]/;

/**
 * A condition is an operand of the test of an `if` or a `?:`. Elsewhere, they are comparisons,
 * negations, and the predicates that `&&` or `||` combine. The tests of loops decide nothing about
 * safety, and are skipped.
 */
export function sitesIn(code: string): Site[] {
  const found: Site[] = [];
  const visit = (node: ESTree.Node, role: 'test' | 'operand' | 'value'): void => {
    if (node.type === 'LogicalExpression' && node.operator !== '??') {
      for (const side of [node.left, node.right]) visit(side, role === 'test' ? role : 'operand');
      return;
    }
    const { start, end } = node;
    const isPredicate = role === 'operand' && predicate.test(code.slice(start, end));
    if (role === 'test' || isPredicate || isBoolean(node))
      found.push({ kind: 'condition', start, end });
    found.push(...boundariesAt(node, code), ...statementsAt(node, code));
    const branches = node.type === 'IfStatement' || node.type === 'ConditionalExpression';
    for (const [key, value] of Object.entries(node)) {
      if (key === 'test' && !branches) continue;
      for (const child of [value].flat().filter(isNode))
        visit(child, key === 'test' ? 'test' : 'value');
    }
  };
  visit(parseAst(code), 'value');
  return found;
}

function isNode(value: unknown): value is ESTree.Node {
  return typeof value === 'object' && value !== null && 'type' in value;
}

function isBoolean(node: ESTree.Node): boolean {
  if (node.type === 'UnaryExpression') return node.operator === '!';
  return node.type === 'BinaryExpression' && comparisons.has(node.operator);
}

/** Moves a comparison's boundary by one, in each direction. */
function boundariesAt(node: ESTree.Node, code: string): Site[] {
  if (node.type !== 'BinaryExpression' || !(node.operator in shiftedOperators)) return [];
  const { start, end, operator } = node;
  const [left, right] = [node.left, node.right].map(
    (side) => `(${code.slice(side.start, side.end)})`,
  );
  const step = operator === '>' || operator === '<=' ? '++' : '--';
  return [
    `${left} ${shiftedOperators[operator]} ${right}`,
    `${left} ${operator} ((n) => ${step}n)${right}`,
  ].map((shifted) => ({ kind: 'boundary', start, end, shifted }));
}

/** Each awaited statement, and each two neighbors of which one is awaited. */
function statementsAt(node: ESTree.Node, code: string): Site[] {
  if (node.type !== 'BlockStatement') return [];
  const isAwaited = ({ start, end }: Span): boolean => /\bawait /.test(code.slice(start, end));
  return node.body.flatMap((statement, i): Site[] => {
    if (!isEffect(statement)) return [];
    const { start, end } = statement;
    const sites: Site[] = isAwaited(statement) ? [{ kind: 'omission', start, end }] : [];
    const previous = node.body[i - 1];
    if (previous === undefined || !isEffect(previous) || ![previous, statement].some(isAwaited))
      return sites;
    return [...sites, { kind: 'order', start, end, before: previous.start }];
  });
}

/** It declares and returns nothing, so the code around it still runs without it. */
function isEffect(node: ESTree.Node): boolean {
  if (node.type === 'IfStatement') return node.alternate === null && isEffect(node.consequent);
  return node.type === 'ExpressionStatement';
}

/**
 * Passes each condition through `$decide`. Any other site gets a condition of its own, which is
 * false unless it is the mutant. An outer site must precede those within it.
 */
export function withSwitches(
  code: string,
  sites: readonly (Site & { readonly id: number })[],
): string {
  const characters = code.split('');
  const prefix = (at: number, text: string): void =>
    void (characters[at] = `${text}${characters[at]}`);
  for (const site of sites.toReversed()) {
    const isMutant = `$decide(${site.id}, false)`;
    if (site.kind === 'condition' || site.kind === 'boundary') {
      prefix(
        site.start,
        site.kind === 'boundary' ? `(${isMutant} ? ${site.shifted} : ` : `$decide(${site.id}, `,
      );
      characters[site.end - 1] += ')';
    } else prefix(site.start, `if (!${isMutant}) `);
  }
  // Last, so that no guard of the previous statement applies to the one that is moved.
  for (const site of sites) {
    if (site.kind !== 'order') continue;
    prefix(site.before, `if ($decide(${site.id}, false)) { ${code.slice(site.start, site.end)} } `);
  }
  return characters.join('');
}
