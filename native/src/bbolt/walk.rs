//! Visits every bucket and key in order, and checks that a search by key would find each of them.

use std::fs::File;

use super::node::Node;
use super::pages::{Pages, grow};
use super::stream::Stream;
use super::{copy, meta, require, u64_at};

const DEEPEST_BUCKET: u32 = 32;
const DEEPEST_LEAF: u32 = 40;

struct Walk {
    pages: Pages,
    stream: Stream,
    is_copy: bool,
}

/// How far the walk of one bucket has come.
struct Bucket {
    /// 1 for the bucket that lists all others.
    nesting: u32,
    /// The branches above its first leaf. All its leaves must have as many.
    leaf_depth: Option<u32>,
    /// Empty before the first key, since no key may be empty.
    last_key: Vec<u8>,
}

/// The keys of the branches at which a search turns to a node's first leaf, the lowest first.
struct Turn<'a> {
    key: &'a [u8],
    above: Option<&'a Turn<'a>>,
}

pub fn walk(file: File, stream: Stream, is_copy: bool) -> Option<()> {
    let meta = meta::newest(&file)?;
    let pages = Pages::new(file, &meta)?;
    let mut walk = Walk {
        pages,
        stream,
        is_copy,
    };
    walk.tree(&mut Bucket::at(1)?, meta.root)?;
    if is_copy {
        copy::require_accounted(&mut walk.pages, &meta)?;
    }
    walk.stream.end_bucket()?;
    walk.stream.finish()
}

impl Bucket {
    fn at(nesting: u32) -> Option<Self> {
        require(nesting <= DEEPEST_BUCKET)?;
        Some(Self {
            nesting,
            leaf_depth: None,
            last_key: Vec::new(),
        })
    }

    /// A search for the keys before the leaf must pass it by, and one for its own must reach it.
    fn is_separated(&self, first_key: &[u8], turn: Option<&Turn>) -> bool {
        let before = self.last_key.as_slice();
        let mut turns = std::iter::successors(turn, |turn| turn.above);
        before.is_empty() || turns.all(|turn| before < turn.key && turn.key <= first_key)
    }
}

impl Walk {
    fn tree(&mut self, bucket: &mut Bucket, root: u64) -> Option<()> {
        let mut window = self.pages.open_window();
        let node = self.pages.node(&mut window, &[root])?;
        self.node(bucket, node, 0, None)?;
        self.pages.close_window(window);
        Some(())
    }

    fn node(
        &mut self,
        bucket: &mut Bucket,
        node: Node,
        depth: u32,
        turn: Option<&Turn>,
    ) -> Option<()> {
        if node.is_leaf {
            require(*bucket.leaf_depth.get_or_insert(depth) == depth)?;
            return self.leaf(bucket, node, turn);
        }
        require(depth < bucket.leaf_depth.unwrap_or(DEEPEST_LEAF))?;
        let children: Vec<u64> = (0..node.count)
            .map(|n| node.child(n))
            .collect::<Option<_>>()?;
        let mut window = self.pages.open_window();
        for n in 0..node.count {
            let child = self.pages.node(&mut window, &children[n..])?;
            if self.is_copy {
                // A write finds a node in its parent by its first key, and merges it with a sibling.
                require(node.count > 1 && child.count > 0 && child.key(0)? == node.key(n)?)?;
            }
            let own = Turn {
                key: node.key(n)?,
                above: turn.filter(|_| n == 0),
            };
            self.node(bucket, child, depth + 1, Some(&own))?;
        }
        self.pages.close_window(window);
        Some(())
    }

    fn leaf(&mut self, bucket: &mut Bucket, leaf: Node, turn: Option<&Turn>) -> Option<()> {
        self.stream.note_read(leaf.size());
        let Some(last) = leaf.count.checked_sub(1) else {
            return Some(());
        };
        require(bucket.is_separated(leaf.key(0)?, turn))?;
        let mut before = bucket.last_key.as_slice();
        for n in 0..leaf.count {
            let item = leaf.item(n)?;
            require(before < item.key)?;
            before = item.key;
            if item.is_bucket {
                self.inner_bucket(Bucket::at(bucket.nesting + 1)?, item.key, item.value)?;
            } else {
                self.stream.key(item.key, item.value)?;
            }
        }
        let key = leaf.key(last)?;
        grow(&mut bucket.last_key, key.len())?;
        bucket.last_key.truncate(key.len());
        bucket.last_key.copy_from_slice(key);
        Some(())
    }

    /// Its value is its root page and its sequence. With the root 0, its only leaf follows them.
    fn inner_bucket(&mut self, mut bucket: Bucket, name: &[u8], value: &[u8]) -> Option<()> {
        self.stream.begin_bucket(name, value.get(8..16)?)?;
        match u64_at(value, 0)? {
            0 => {
                let leaf = Node::parse(value.get(16..)?)?.ok()?;
                require(leaf.is_leaf)?;
                self.leaf(&mut bucket, leaf, None)?;
            }
            root => self.tree(&mut bucket, root)?,
        }
        self.stream.end_bucket()
    }
}
