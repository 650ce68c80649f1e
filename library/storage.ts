/**
 * The package's entry `quorumshift/storage`: instances of every family, their images and
 * comparison, and what an author of a family needs: the contract and the suite that proves it. For
 * programs that use the package: the product's own files import each other.
 */
export { fail, hasCode, QuorumshiftError } from '../core/errors.ts';
export type { ErrorCode } from '../core/errors.ts';
export type * from '../storage/contracts.ts';
export { batchOf, entryAt, EntryType } from '../storage/entry-batch.ts';
export type { EntryBatch, LogEntry } from '../storage/entry-batch.ts';
export { compareInstances } from '../storage/equivalence/compare.ts';
export type { Comparison, CompareOptions } from '../storage/equivalence/compare.ts';
export { crc32c } from '../storage/bulk/native-packages.ts';
export type * from '../storage/engines/chunk-store.ts';
export { engineFamily, engineLimits } from '../storage/engines/engine-family.ts';
export type { EngineDefinition } from '../storage/engines/engine-family.ts';
export { defaultFamilies, loadFamilies } from '../storage/families/registry.ts';
export type { FamilyRegistry } from '../storage/family-registry.ts';
export type { FileLayer } from '../storage/files/file-layer.ts';
export { fileSink, streamSink } from '../storage/image/image-sink.ts';
export type { ImageSink } from '../storage/image/image-sink.ts';
export { fileBytes, streamBytes } from '../storage/image/image-source.ts';
export type { ImageBytes } from '../storage/image/image-source.ts';
export { exportImage, importImage, verifyImage } from '../storage/image/transfer-image.ts';
export type { ExportImageOptions, ImportImageOptions } from '../storage/image/transfer-image.ts';
export { manageInstance } from '../storage/managed-instance.ts';
export type { ManagedInstanceOptions, StoreEngine } from '../storage/managed-instance.ts';
export type { MutationPlan } from '../storage/mutation-plan.ts';
export { nodeFileLayer } from '../storage/files/node-file-layer.ts';
export { conformanceCases } from '../storage/testing/conformance.ts';
export type { ConformanceCase, ConformanceEnv } from '../storage/testing/conformance.ts';
