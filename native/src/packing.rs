//! Bulk in LZ4 as storage/bulk/lz4.ts has it: a little-endian u32 of the content's size and one block.

use lz4_flex::block::{compress_into, decompress_into, get_maximum_output_size};

const SIZE_BYTES: usize = 4;
/// What is tried of the content before all of it is packed. Less is left as it is.
const PROBE_BYTES: usize = 16 * 1024;

/// Whether packing makes the content smaller by a sixteenth.
fn gains(packed: usize, content: usize) -> bool {
    packed * 16 <= content * 15
}

/// Bytes that `target` of [`pack`] must have.
pub fn room_for(content: usize) -> usize {
    SIZE_BYTES + get_maximum_output_size(content)
}

fn pack_all(content: &[u8], target: &mut [u8]) -> Option<usize> {
    let (size, block) = target.split_first_chunk_mut::<SIZE_BYTES>()?;
    *size = u32::try_from(content.len()).ok()?.to_le_bytes();
    Some(SIZE_BYTES + compress_into(content, block).ok()?)
}

/// Returns the bytes of `target` that are used, 0 where packing gains little; `None` if `target`
/// is too small.
pub fn pack(content: &[u8], target: &mut [u8]) -> Option<usize> {
    let Some(rest) = content.len().checked_sub(PROBE_BYTES) else {
        return Some(0);
    };
    let probe = content.get(rest / 2..)?.get(..PROBE_BYTES)?;
    if !gains(pack_all(probe, target)?, probe.len()) {
        return Some(0);
    }
    let packed = pack_all(content, target)?;
    Some(if gains(packed, content.len()) {
        packed
    } else {
        0
    })
}

/// Fills `target`, whose size must be the one that `packed` states.
pub fn unpack(packed: &[u8], target: &mut [u8]) -> Option<()> {
    let (size, block) = packed.split_first_chunk::<SIZE_BYTES>()?;
    if u32::from_le_bytes(*size) as usize != target.len() {
        return None;
    }
    (decompress_into(block, target).ok()? == target.len()).then_some(())
}
