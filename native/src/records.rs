//! Records of braft's segments and canonical entries (storage/families/local/format/record.ts has the
//! layout). Both have 24 bytes of header and a payload. Whatever is not as it should be is refused;
//! the caller then finds out the same way more slowly, and says what is wrong.

use crc32c::crc32c;

use crate::murmur::murmur3;

pub const HEADER_BYTES: usize = 24;
/// Bytes of the header that its checksum covers.
pub const CHECKED_BYTES: usize = 20;
pub const NO_OP: u8 = 1;
const MURMUR3: u8 = 0;
pub const CRC32C: u8 = 1;

pub type Header = [u8; HEADER_BYTES];

pub fn header_at(bytes: &[u8], at: usize) -> Option<&Header> {
    bytes.get(at..)?.first_chunk()
}

pub fn u32_of(header: &Header, at: usize) -> u32 {
    header
        .get(at..)
        .and_then(|rest| rest.first_chunk())
        .map_or(0, |bytes| u32::from_be_bytes(*bytes))
}

pub fn checksum(kind: u8, bytes: &[u8]) -> Option<u32> {
    match kind {
        MURMUR3 => Some(murmur3(bytes)),
        CRC32C => Some(crc32c(bytes)),
        _ => None,
    }
}

/// Where the header's entry ends.
pub fn end_of(header: &Header, at: usize) -> usize {
    at.saturating_add(HEADER_BYTES)
        .saturating_add(u32_of(header, 12) as usize)
}

/// The header and payload of each entry that lies between two offsets; `None` where they do not
/// fit the bytes or the header.
fn entries<'a>(
    bytes: &'a [u8],
    offsets: &'a [u32],
) -> impl Iterator<Item = Option<(&'a Header, &'a [u8])>> {
    offsets.windows(2).map(|pair| {
        let &[start, end] = pair else { return None };
        let (header, payload) = bytes
            .get(start as usize..end as usize)?
            .split_first_chunk()?;
        (payload.len() == u32_of(header, 12) as usize).then_some((header, payload))
    })
}

/// Copies the canonical entries at `offsets` to the beginning of `target`, as records with
/// CRC-32C. `crcs`, unless empty, holds that of each payload. `None` where lengths do not fit.
pub fn copy_records(bytes: &[u8], offsets: &[u32], crcs: &[u32], target: &mut [u8]) -> Option<()> {
    let mut rest = target;
    for (i, entry) in entries(bytes, offsets).enumerate() {
        let (header, payload) = entry?;
        let (record, behind) = rest.split_first_chunk_mut::<HEADER_BYTES>()?;
        let (copy, next) = behind.split_at_mut_checked(payload.len())?;
        copy.copy_from_slice(payload);
        let crc = match crcs {
            [] => crc32c(copy),
            known => *known.get(i)?,
        };
        *record = *header;
        record[9..12].copy_from_slice(&[CRC32C, 0, 0]);
        record[16..20].copy_from_slice(&crc.to_be_bytes());
        let sum = crc32c(&record[..CHECKED_BYTES]);
        record[20..].copy_from_slice(&sum.to_be_bytes());
        rest = next;
    }
    Some(())
}

/// Offsets of the canonical entries that fill `bytes`, and after them the end of the last. `None`
/// where they do not follow each other from `first_index` on.
pub fn parse_canonical(bytes: &[u8], first_index: i64, offsets: &mut [u32]) -> Option<usize> {
    *offsets.first_mut()? = 0;
    let mut at = 0;
    let mut count = 0;
    let mut index = first_index;
    while at < bytes.len() {
        let header = header_at(bytes, at)?;
        if header[9..12] != [0; 3] || header[16..] != index.to_be_bytes() {
            return None;
        }
        at = end_of(header, at);
        if at > bytes.len() {
            return None;
        }
        count += 1;
        *offsets.get_mut(count)? = u32::try_from(at).ok()?;
        index = index.wrapping_add(1);
    }
    Some(count)
}
