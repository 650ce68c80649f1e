/** The part of npm @salto-io/rocksdb (abstract-leveldown's API) that the engine calls. */
declare module '@salto-io/rocksdb' {
  type Callback<Result = void> = (error: Error | null | undefined, result: Result) => void;

  export interface RocksDbOptions {
    readonly createIfMissing?: boolean;
    readonly errorIfExists?: boolean;
    readonly readOnly?: boolean;
    /** Snappy. */
    readonly compression?: boolean;
    readonly cacheSize?: number;
    readonly writeBufferSize?: number;
    readonly blockSize?: number;
    readonly maxOpenFiles?: number;
  }

  export interface IteratorOptions {
    readonly gte?: Buffer;
    readonly lte?: Buffer;
    readonly reverse?: boolean;
    readonly limit?: number;
    readonly keys?: boolean;
    readonly values?: boolean;
    readonly fillCache?: boolean;
    /** Bytes read ahead in one call. */
    readonly highWaterMark?: number;
  }

  export type Row = [key: Buffer, value: Buffer];

  export class RocksDbIterator {
    readonly db: RocksDb;
    /** The C++ object, as an external value. */
    readonly context: object;
    /** One row at first, then up to `highWaterMark` at a time; nothing after the last page. */
    nextPage(callback: Callback<Row[] | undefined>): void;
    end(callback: Callback): void;
  }

  export type BatchOperation =
    | { readonly type: 'put'; readonly key: Buffer; readonly value: Uint8Array }
    | { readonly type: 'del'; readonly key: Buffer };

  class RocksDb {
    constructor(location: string);
    /** The C++ object, as an external value. */
    readonly context: object;
    open(options: RocksDbOptions, callback: Callback): void;
    close(callback: Callback): void;
    /** Atomic; the operations' bytes are copied before it returns. */
    batch(
      operations: readonly BatchOperation[],
      options: { readonly sync: boolean },
      callback: Callback,
    ): void;
    /** An error whose message begins "NotFound" where the key is absent. */
    get(key: Buffer, options: { readonly asBuffer: true }, callback: Callback<Buffer>): void;
    /** Reads a property of an open database; empty for a name that RocksDB does not know. */
    getProperty(name: string): string;
    /** The bytes of these keys in tables, including deleted ones. */
    approximateSize(start: Buffer, end: Buffer, callback: Callback<number>): void;
    /** Flushes first if memory holds one of these keys. It reports no failure. */
    compactRange(start: Buffer, end: Buffer, callback: Callback): void;
    iterator(options: IteratorOptions): RocksDbIterator;
  }

  export default RocksDb;
}
