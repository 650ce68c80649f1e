//! What a frame of an image stores of a log (storage/image/format/image-frames.ts), checked and taken
//! apart.

use crc32c::crc32c;

use crate::packing::unpack;
use crate::records::{HEADER_BYTES, end_of, header_at};
use crate::run::Run;

/// What the caller wants of a frame.
pub struct Wanted {
    pub stored_crc: u32,
    pub payload_crcs: bool,
}

/// The whole entries that `stored` holds: as they are, or packed, and then `target` is filled with
/// them. `None` for anything else.
pub fn decode(stored: &[u8], target: Option<&mut [u8]>, wanted: &Wanted) -> Option<Run> {
    if crc32c(stored) != wanted.stored_crc {
        return None;
    }
    let content = match target {
        None => stored,
        Some(target) => {
            unpack(stored, target)?;
            target
        }
    };
    let mut run = Run::new(true);
    let mut index = i64::from_be_bytes(*header_at(content, 0)?[16..].first_chunk()?);
    while run.end() < content.len() {
        let at = run.end();
        let header = header_at(content, at)?;
        let end = end_of(header, at);
        if end > content.len() || header[9..12] != [0; 3] || header[16..] != index.to_be_bytes() {
            return None;
        }
        if wanted.payload_crcs {
            run.crcs.push(crc32c(&content[at + HEADER_BYTES..end]));
        }
        run.add(content, index)?;
        index = index.wrapping_add(1);
    }
    Some(run)
}
