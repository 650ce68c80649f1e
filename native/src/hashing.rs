//! Hashes by a thread of libuv, while JavaScript prepares the next bytes.

use std::ffi::{CStr, c_int, c_void};
use std::sync::{Arc, Mutex};

use napi::bindgen_prelude::{AsyncTask, Uint8Array, Uint32Array};
use napi::{Env, Error, Result, Task};
use napi_derive::napi;

use crate::run::leaf_hash;

pub struct LeafHashing {
    bytes: Uint8Array,
    bounds: Vec<u32>,
}

impl Task for LeafHashing {
    type Output = Option<Vec<u32>>;
    type JsValue = Option<Uint32Array>;

    fn compute(&mut self) -> Result<Self::Output> {
        Ok(crate::refusing(|| {
            let mut words = Vec::new();
            for pair in self.bounds.windows(2) {
                let hash = leaf_hash(self.bytes.get(pair[0] as usize..pair[1] as usize)?);
                let (chunks, _) = hash.as_chunks::<4>();
                words.extend(chunks.iter().map(|word| u32::from_ne_bytes(*word)));
            }
            Some(words)
        }))
    }

    fn resolve(&mut self, _env: Env, words: Self::Output) -> Result<Self::JsValue> {
        Ok(words.map(Into::into))
    }
}

/// The hashes of the digest's leaves between the `bounds`; null for a refusal.
#[napi]
pub fn hash_leaves(bytes: Uint8Array, bounds: &[u32]) -> AsyncTask<LeafHashing> {
    let bounds = bounds.to_vec();
    AsyncTask::new(LeafHashing { bytes, bounds })
}

/// OpenSSL's `SHA256_CTX`, which has 112 bytes and no pointers.
type Context = [u32; 28];
type Init = unsafe extern "C" fn(*mut Context) -> c_int;
type Update = unsafe extern "C" fn(*mut Context, *const u8, usize) -> c_int;
type Final = unsafe extern "C" fn(*mut u8, *mut Context) -> c_int;

/// Node exports its OpenSSL to addons, but has no call that continues a hash on another thread.
fn symbol(name: &CStr) -> Option<*mut c_void> {
    // SAFETY: the name ends with a zero byte.
    let address = unsafe { libc::dlsym(libc::RTLD_DEFAULT, name.as_ptr()) };
    (!address.is_null()).then_some(address)
}

fn succeeded(status: Option<c_int>) -> Result<()> {
    let failure = || Error::from_reason("OpenSSL's SHA-256 has failed");
    (status == Some(1)).then_some(()).ok_or_else(failure)
}

#[napi]
#[derive(Clone)]
pub struct Sha256 {
    context: Arc<Mutex<Context>>,
    update: Update,
    finish: Final,
}

/// Null if this build of Node does not export the functions.
#[napi(js_name = "newSha256")]
pub fn new_sha256() -> Option<Sha256> {
    use std::mem::transmute;
    let mut context = Context::default();
    // SAFETY: these are the signatures of <openssl/sha.h>.
    unsafe {
        let init = transmute::<*mut c_void, Init>(symbol(c"SHA256_Init")?);
        succeeded(Some(init(&mut context))).ok()?;
        Some(Sha256 {
            context: Arc::new(Mutex::new(context)),
            update: transmute::<*mut c_void, Update>(symbol(c"SHA256_Update")?),
            finish: transmute::<*mut c_void, Final>(symbol(c"SHA256_Final")?),
        })
    }
}

#[napi]
impl Sha256 {
    /// The caller waits for each call before the next, and leaves the bytes unchanged meanwhile.
    #[napi]
    pub fn add(&self, bytes: Uint8Array) -> AsyncTask<Adding> {
        AsyncTask::new(Adding {
            hash: self.clone(),
            bytes,
        })
    }

    #[napi]
    pub fn hex(&self) -> Result<String> {
        let mut digest = [0; 32];
        // SAFETY: the digest has the 32 bytes that it writes.
        let finish = |mut context| unsafe { (self.finish)(digest.as_mut_ptr(), &mut context) };
        succeeded(self.context.lock().ok().map(|held| *held).map(finish))?;
        Ok(digest.iter().map(|byte| format!("{byte:02x}")).collect())
    }
}

impl Sha256 {
    pub(crate) fn add_now(&self, bytes: &[u8]) -> Result<()> {
        let (update, context) = (self.update, self.context.lock().ok());
        // SAFETY: it reads only the bytes, and the lock keeps others from the context.
        succeeded(
            context.map(|mut held| unsafe { update(&mut *held, bytes.as_ptr(), bytes.len()) }),
        )
    }
}

pub struct Adding {
    hash: Sha256,
    bytes: Uint8Array,
}

impl Task for Adding {
    type Output = ();
    type JsValue = ();

    fn compute(&mut self) -> Result<()> {
        self.hash.add_now(&self.bytes)
    }

    fn resolve(&mut self, _env: Env, (): ()) -> Result<()> {
        Ok(())
    }
}
