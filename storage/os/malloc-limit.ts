/**
 * Limits the memory that native code keeps. glibc gives each thread a heap of its own, up to eight
 * for a processor. Memory that the threads of a database free there stays resident, and other
 * threads cannot use it.
 */
import { libcFunction } from './libc.ts';

/** The constant from <malloc.h>. */
const M_ARENA_MAX = -8;
const maxArenas = 2;

let limited = false;

/** Lets threads that are started from now on share two heaps. Affects the whole process. */
export function shareNativeHeaps(): void {
  if (limited) return;
  limited = true;
  const mallopt = libcFunction('int mallopt(int parameter, int value)');
  if (mallopt.exists()) mallopt(M_ARENA_MAX, maxArenas);
}
