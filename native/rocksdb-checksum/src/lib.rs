//! One function of RocksDB, for storage/families/rocksdb/fast-checksum.ts. A library of its own,
//! because every library that is loaded after it sees what it exports.

/// `rocksdb::crc32c::Extend` of util/crc32c.h: the CRC-32C of some bytes followed by `data`, where
/// `crc` is that of the former.
///
/// # Safety
/// `data` must point to `bytes` readable bytes, unless that is 0.
#[unsafe(export_name = "_ZN7rocksdb6crc32c6ExtendEjPKcm")]
pub unsafe extern "C" fn extend(crc: u32, data: *const u8, bytes: usize) -> u32 {
    if bytes == 0 {
        return crc;
    }
    // SAFETY: as above.
    crc32c::crc32c_append(crc, unsafe { std::slice::from_raw_parts(data, bytes) })
}
