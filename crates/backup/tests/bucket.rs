//! A bucket in memory whose calls can fail.

use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use backup::storage::{KeyRing, Storage};
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt};
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore,
    PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

/// Decides which calls fail. A worker keeps nothing, so a call that fails stands for a kill at that step, too.
#[derive(Clone, Debug)]
pub struct Faults(Arc<Mutex<(StdRng, f64)>>);

impl Faults {
    pub fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new((StdRng::seed_from_u64(seed), 0.0))))
    }

    pub fn set_chance(&self, chance: f64) {
        self.0.lock().unwrap().1 = chance;
    }

    /// Returns whether the call fails now.
    pub fn strike(&self) -> bool {
        let (rng, chance) = &mut *self.0.lock().unwrap();
        rng.random_bool(*chance)
    }

    fn step(&self) -> Result<()> {
        if self.strike() { Err(Error::Generic { store: "test", source: "a fault".into() }) } else { Ok(()) }
    }
}

#[derive(Debug)]
pub struct Bucket {
    pub objects: InMemory,
    faults: Faults,
    gets: AtomicUsize,
}

impl Bucket {
    pub fn open(faults: &Faults) -> (Arc<Self>, Storage) {
        let bucket = Arc::new(Self { objects: InMemory::new(), faults: faults.clone(), gets: 0.into() });
        (bucket.clone(), Storage::on(bucket, "place".to_owned(), KeyRing::default()))
    }

    /// Returns how many objects were read so far.
    pub fn gets(&self) -> usize {
        self.gets.load(Ordering::Relaxed)
    }

    /// Returns the objects whose paths contain this text.
    pub async fn paths(&self, part: &str) -> Vec<Path> {
        let all: Vec<_> =
            self.objects.list(None).map_ok(|object| object.location).try_collect().await.unwrap();
        all.into_iter().filter(|path| path.as_ref().contains(part)).collect()
    }
}

impl fmt::Display for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.objects.fmt(f)
    }
}

#[async_trait::async_trait]
impl ObjectStore for Bucket {
    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        tokio::task::yield_now().await;
        self.faults.step()?;
        let put = self.objects.put_opts(location, payload, options).await?;
        self.faults.step().map(|()| put)
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        self.gets.fetch_add(1, Ordering::Relaxed);
        self.objects.get_opts(location, options).await
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let faults = self.faults.clone();
        self.objects.delete_stream(locations.map(move |location| faults.step().and(location)).boxed())
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let failure = self.faults.step().err().map(Err);
        self.objects.list(prefix).chain(futures_util::stream::iter(failure)).boxed()
    }

    async fn put_multipart_opts(&self, _: &Path, _: PutMultipartOptions) -> Result<Box<dyn MultipartUpload>> {
        unreachable!("objects are put whole")
    }

    async fn list_with_delimiter(&self, _: Option<&Path>) -> Result<ListResult> {
        unreachable!("folders are listed whole")
    }

    async fn copy_opts(&self, _: &Path, _: &Path, _: CopyOptions) -> Result<()> {
        unreachable!("nothing is copied")
    }
}
