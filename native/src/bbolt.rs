//! A second reader of bbolt files, which proves a copy that the TypeScript reader has made (EQ-3).
//! It shares no code with that reader. The format is that of go.etcd.io/bbolt, `internal/common`,
//! and is little-endian. `None` is a refusal throughout: the file is damaged, or cannot be read.

mod copy;
mod meta;
mod node;
mod pages;
pub mod proof;
mod stream;
mod walk;

fn u16_at(bytes: &[u8], at: usize) -> Option<u16> {
    Some(u16::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

fn u64_at(bytes: &[u8], at: usize) -> Option<u64> {
    Some(u64::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

fn require(holds: bool) -> Option<()> {
    holds.then_some(())
}
