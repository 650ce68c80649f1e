//! A run of canonical entries at the beginning of some bytes, with what others need to know of it.

use crate::records::{Header, NO_OP, end_of, header_at, u32_of};

/// Where a header begins with its term.
pub const TERM_BYTES: usize = 8;
pub const CONFIGURATION: u8 = 3;

/// Leaves of the state digest, as storage/image/digest/digest-tree.ts has them.
pub const LEAF_INDEXES: i64 = 64;
const LEAF_CONTEXT: &str = "quorumshift state digest v1 log leaf";

/// Of the canonical entries of a leaf.
pub fn leaf_hash(entries: &[u8]) -> [u8; 32] {
    blake3::derive_key(LEAF_CONTEXT, entries)
}

pub struct Run {
    /// Where each begins, and after them the end of the last.
    pub offsets: Vec<u32>,
    /// CRC-32C of each payload; empty where they are not known.
    pub crcs: Vec<u32>,
    /// Whether `crcs` are right, and not only stated.
    pub checked: bool,
    /// Hashes of the leaves that lie whole in the run, if they are wanted.
    pub leaves: Vec<[u8; 32]>,
    /// Whether all have the term of the first.
    pub one_term: bool,
    /// Whether no NO_OP has a payload.
    pub plain_no_ops: bool,
    pub has_configuration: bool,
    hashes_leaves: bool,
    /// Where the leaf of the next entry begins, if it lies in the run.
    leaf: Option<usize>,
    /// How many entries there are up to the end of the last leaf.
    leaves_end: usize,
}

impl Run {
    pub fn new(hashes_leaves: bool) -> Self {
        Self {
            offsets: vec![0],
            crcs: Vec::new(),
            checked: true,
            leaves: Vec::new(),
            one_term: true,
            plain_no_ops: true,
            has_configuration: false,
            hashes_leaves,
            leaf: None,
            leaves_end: 0,
        }
    }

    pub fn count(&self) -> usize {
        self.offsets.len() - 1
    }

    /// Where the next entry begins.
    pub fn end(&self) -> usize {
        self.offsets.last().map_or(0, |end| *end as usize)
    }

    /// Adds the canonical entry of `index` that lies next in `bytes`.
    pub fn add(&mut self, bytes: &[u8], index: i64) -> Option<()> {
        let at = self.end();
        let header: &Header = header_at(bytes, at)?;
        let end = end_of(header, at);
        self.one_term &= header[..TERM_BYTES] == bytes[..TERM_BYTES];
        self.plain_no_ops &= header[8] != NO_OP || u32_of(header, 12) == 0;
        self.has_configuration |= header[8] == CONFIGURATION;
        self.offsets.push(u32::try_from(end).ok()?);
        match index.rem_euclid(LEAF_INDEXES) {
            0 => self.leaf = Some(at),
            last if last == LEAF_INDEXES - 1 => {
                self.leaves_end = self.count();
                if let Some(start) = self.leaf.take()
                    && self.hashes_leaves
                {
                    let leaf = bytes.get(start..end)?;
                    self.leaves.push(leaf_hash(leaf));
                }
            }
            _ => {}
        }
        Some(())
    }

    /// Leaves out the entries behind the last whole leaf, unless they are all.
    pub fn end_with_leaf(&mut self) {
        if self.leaves_end > 0 {
            self.offsets.truncate(self.leaves_end + 1);
            self.crcs.truncate(self.leaves_end);
        }
    }
}
