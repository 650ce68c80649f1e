//! Reads a tree's branches first, and then its leaves in the order of the file, where neighbors
//! share a read. Only the length and the hash of each leaf's part of the stream are remembered.
//!
//! That suffices to compare the file with one that is read in order. If their streams are equal,
//! the keys of both ascend. A search then finds every key, because each key of a branch must be the
//! first key of its child. bbolt writes them so, and any other tree is refused.

use blake3::Hasher;

use super::node::Node;
use super::pages::Pages;
use super::require;
use super::stream::{Hash, Summary, label, short_hash};
use super::walk::{Bucket, DEEPEST_LEAF, Walk};

/// This many leaves take 28 MB. A larger tree takes several passes through the file.
const LEAVES_PER_PASS: usize = 1 << 20;
/// The disk is asked for this many leaves while as many are hashed.
const LEAVES_PER_REQUEST: usize = 128;

struct Leaf {
    page: u32,
    /// Until it is read, the hash is that of its key in its parent. A leaf with a bucket keeps the
    /// length 0, and is read again in its turn.
    summary: Summary,
}

struct Tree<'a> {
    walk: &'a mut Walk,
    bucket: &'a mut Bucket,
    gap: u64,
    leaves: Vec<Leaf>,
}

/// The number of branches above the first leaf.
pub fn height(pages: &mut Pages, mut page: u64) -> Option<u32> {
    let mut window = pages.open_window();
    for height in 0..=DEEPEST_LEAF {
        let node = pages.peek(&mut window, page)?;
        if node.is_leaf {
            pages.close_window(window);
            return Some(height);
        }
        page = node.child(0)?;
    }
    None
}

pub fn tree(walk: &mut Walk, bucket: &mut Bucket, root: u64, height: u32, gap: u64) -> Option<()> {
    let mut window = walk.pages.open_window();
    let node = walk.pages.node(&mut window, &[root])?;
    let mut tree = Tree {
        walk,
        bucket,
        gap,
        leaves: Vec::new(),
    };
    tree.branch(node, height)?;
    tree.pass()?;
    walk.pages.close_window(window);
    Some(())
}

fn hash_of(key: &[u8]) -> Hash {
    short_hash(Hasher::new().update(key))
}

impl Tree<'_> {
    fn branch(&mut self, node: Node, height: u32) -> Option<()> {
        require(!node.is_leaf)?;
        let children: Vec<u64> = (0..node.count)
            .map(|n| node.child(n))
            .collect::<Option<_>>()?;
        if height == 1 {
            return self.add_leaves(node, &children);
        }
        let mut window = self.walk.pages.open_window();
        for n in 0..node.count {
            let child = self.walk.pages.node(&mut window, &children[n..])?;
            require(child.count > 0 && child.key(0)? == node.key(n)?)?;
            self.branch(child, height - 1)?;
        }
        self.walk.pages.close_window(window);
        self.walk.stream.flush()
    }

    fn add_leaves(&mut self, parent: Node, pages: &[u64]) -> Option<()> {
        if self.leaves.len() + pages.len() > LEAVES_PER_PASS {
            self.pass()?;
        }
        self.leaves.try_reserve(pages.len()).ok()?;
        for (n, page) in pages.iter().enumerate() {
            let (page, hash) = ((*page).try_into().ok()?, hash_of(parent.key(n)?));
            let summary = Summary { bytes: 0, hash };
            self.leaves.push(Leaf { page, summary });
        }
        Some(())
    }

    fn pass(&mut self) -> Option<()> {
        let usual_gap = std::mem::replace(&mut self.walk.pages.gap, self.gap);
        self.summarize()?;
        self.walk.pages.gap = usual_gap;
        let mut window = self.walk.pages.open_window();
        for Leaf { page, summary } in self.leaves.drain(..) {
            if summary.bytes > 0 {
                self.walk.stream.summary(summary)?;
            } else {
                let leaf = self.walk.pages.peek(&mut window, page.into())?;
                self.walk.placed_leaf(self.bucket, leaf)?;
            }
        }
        self.walk.pages.close_window(window);
        Some(())
    }

    fn summarize(&mut self) -> Option<()> {
        let (Walk { pages, stream, .. }, leaves) = (&mut *self.walk, &mut self.leaves);
        let mut order: Vec<u32> = (0..leaves.len() as u32).collect();
        order.sort_unstable_by_key(|n| leaves[*n as usize].page);
        let request = |pages: &Pages, leaves: &[Leaf], part: usize| {
            let numbers = order
                .chunks(LEAVES_PER_REQUEST)
                .nth(part)
                .unwrap_or_default();
            let wanted: Vec<u64> = numbers
                .iter()
                .map(|n| leaves[*n as usize].page.into())
                .collect();
            pages.request(&wanted);
            wanted
        };
        let mut window = pages.open_window().requested();
        let mut next = request(pages, leaves, 0);
        for (part, numbers) in order.chunks(LEAVES_PER_REQUEST).enumerate() {
            let wanted = std::mem::replace(&mut next, request(pages, leaves, part + 1));
            for (i, n) in numbers.iter().enumerate() {
                let node = pages.node(&mut window, &wanted[i..])?;
                let summary = &mut leaves[*n as usize].summary;
                require(node.is_leaf && node.count > 0 && hash_of(node.key(0)?) == summary.hash)?;
                *summary = summary_of(node)?;
                if summary.bytes > 0 {
                    stream.note_read(node.size());
                }
            }
            stream.flush()?;
        }
        pages.close_window(window);
        Some(())
    }
}

fn summary_of(leaf: Node) -> Option<Summary> {
    let mut hasher = Hasher::new();
    for n in 0..leaf.count {
        let item = leaf.item(n)?;
        if item.is_bucket {
            hasher.reset();
            break;
        }
        hasher.update(label(&mut [0; 43], b'k', item.key, item.value));
        hasher.update(item.key).update(item.value);
    }
    let (bytes, hash) = (hasher.count().try_into().ok()?, short_hash(&hasher));
    Some(Summary { bytes, hash })
}
