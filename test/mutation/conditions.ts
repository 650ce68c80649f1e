/** Finds the conditions of a compiled module, and routes each of them through switch.ts. */
import { parseAst, type ESTree } from 'vite';

export interface Span {
  readonly start: number;
  readonly end: number;
}

const comparisons = new Set(['===', '!==', '<', '<=', '>', '>=']);
const predicate = /^(await )?(is|are|has|was|may)[A-Z]/;

/**
 * Returns each operand of the test of an `if` or a `?:`. Elsewhere, it returns comparisons,
 * negations, and the predicates that `&&` or `||` combine. The tests of loops decide nothing about
 * safety, and are skipped.
 */
export function conditionsIn(code: string): Span[] {
  const found: Span[] = [];
  const visit = (node: ESTree.Node, role: 'test' | 'operand' | 'value'): void => {
    if (node.type === 'LogicalExpression' && node.operator !== '??') {
      for (const side of [node.left, node.right]) visit(side, role === 'test' ? role : 'operand');
      return;
    }
    const { start, end } = node;
    const isPredicate = role === 'operand' && predicate.test(code.slice(start, end));
    if (role === 'test' || isPredicate || isBoolean(node)) found.push({ start, end });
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

/** Wraps each condition in a call of `$decide`. An outer one must precede those within it. */
export function withSwitches(
  code: string,
  conditions: readonly (Span & { readonly id: number })[],
): string {
  const characters = code.split('');
  for (const { start, end, id } of conditions.toReversed()) {
    characters[start] = `$decide(${id}, ${characters[start]}`;
    characters[end - 1] += ')';
  }
  return characters.join('');
}
