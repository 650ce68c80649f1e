//! Reads many scattered ranges of a file in one job of libuv's pool. A job for each page of a bbolt
//! file costs several times as much as reading that page from the cache.

use std::fs::File;
use std::mem::ManuallyDrop;
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::fs::FileExt;

use napi::bindgen_prelude::{AsyncTask, Uint8Array};
use napi::{Env, Result, Task};
use napi_derive::napi;

struct Range {
    position: i64,
    bytes: usize,
}

/// Fills `target` with the ranges, one after the other. `None` if one cannot be read whole.
fn read(file: &File, ranges: &[Range], mut target: &mut [u8], is_cold: bool) -> Option<()> {
    let mut missed = Vec::new();
    for range in ranges {
        let (part, rest) = target.split_at_mut_checked(range.bytes)?;
        target = rest;
        // A miss among ascending ranges would make the kernel read ahead, through all gaps.
        if is_cold || !read_cached(file, part, range.position) {
            // The disk gets all requests before the first is awaited.
            request(file, range.position, range.bytes);
            missed.push((part, range.position));
        }
    }
    for (part, position) in missed {
        file.read_exact_at(part, position.try_into().ok()?).ok()?;
    }
    Some(())
}

/// False also on a file system that cannot read without waiting.
pub(crate) fn read_cached(file: &File, part: &mut [u8], position: i64) -> bool {
    let vector = libc::iovec {
        iov_base: part.as_mut_ptr().cast(),
        iov_len: part.len(),
    };
    // SAFETY: the vector is `part`, which outlives the call.
    let got = unsafe { libc::preadv2(file.as_raw_fd(), &vector, 1, position, libc::RWF_NOWAIT) };
    usize::try_from(got) == Ok(part.len())
}

pub(crate) fn request(file: &File, position: i64, bytes: usize) {
    let (fd, bytes) = (file.as_raw_fd(), bytes as i64);
    // SAFETY: it is only advice, and touches no memory of this process.
    unsafe { libc::posix_fadvise(fd, position, bytes, libc::POSIX_FADV_WILLNEED) };
}

pub struct RangeReading {
    file: i32,
    target: Uint8Array,
    ranges: Vec<Range>,
    is_cold: bool,
}

impl Task for RangeReading {
    type Output = bool;
    type JsValue = bool;

    fn compute(&mut self) -> Result<bool> {
        // SAFETY: the caller keeps the file open, and gives the target away, until the promise is
        // settled. The file stays the caller's.
        let file = ManuallyDrop::new(unsafe { File::from_raw_fd(self.file) });
        let target = unsafe { self.target.as_mut() };
        Ok(crate::refusing(|| read(&file, &self.ranges, target, self.is_cold)).is_some())
    }

    fn resolve(&mut self, _env: Env, is_read: bool) -> Result<bool> {
        Ok(is_read)
    }
}

/// `ranges` has the position and the length of each. False for a refusal.
#[napi]
pub fn read_ranges(
    file: i32,
    target: Uint8Array,
    ranges: &[f64],
    is_cold: Option<bool>,
) -> AsyncTask<RangeReading> {
    let (pairs, _) = ranges.as_chunks::<2>();
    let range = |&[position, bytes]: &[f64; 2]| Range {
        position: position as i64,
        bytes: bytes as usize,
    };
    AsyncTask::new(RangeReading {
        file,
        target,
        ranges: pairs.iter().map(range).collect(),
        is_cold: is_cold == Some(true),
    })
}
