//! The data files of an export. They contain rows in key order. A row consists of the length of the key, the length of
//! the value (4 bytes each, big-endian), the key, and the value. If the key has a TTL, the highest bit of its length is
//! set, and the TTL follows the two lengths, in milliseconds (8 bytes, big-endian).

use std::fs;
use std::io::{self, BufRead, BufReader, BufWriter, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use sha2::{Digest, Sha256};

use super::manifest::{File, Manifest};
use crate::bytes::to_hex;
use crate::failure::Failure;
use crate::private::create_only_private_files;

/// When a file has reached this size, the next one begins.
const FILE_BYTES: u64 = 64 << 20;
/// The maximum length of a key or value. A file with a larger length is damaged.
const MAX_BYTES: u32 = 16 << 20;
/// The bit in the length of a key that announces a TTL.
const HAS_TTL: u32 = 1 << 31;

pub struct Row {
    pub key: Bytes,
    pub value: Bytes,
    pub ttl: Option<Duration>,
}

pub struct Writer {
    folder: PathBuf,
    open: Option<Open>,
    files: Vec<File>,
    rows: u64,
    has_ttls: bool,
}

struct Open {
    name: String,
    file: BufWriter<fs::File>,
    hash: Sha256,
    rows: u64,
    bytes: u64,
}

impl Writer {
    /// Creates a writer for a folder, which must not exist or be empty. Only its owner can read the export.
    pub fn create(folder: &Path) -> Result<Self, Failure> {
        create_only_private_files();
        fs::create_dir_all(folder).map_err(at("creating", folder))?;
        if fs::read_dir(folder).map_err(at("reading", folder))?.next().is_some() {
            return Err(Failure::Usage(format!("{} is not empty: choose a new folder", folder.display())));
        }
        Ok(Self { folder: folder.to_owned(), open: None, files: Vec::new(), rows: 0, has_ttls: false })
    }

    pub fn rows(&self) -> u64 {
        self.rows
    }

    pub fn add(&mut self, key: &[u8], value: &[u8], ttl: Option<Duration>) -> Result<(), Failure> {
        if self.open.as_ref().is_some_and(|open| open.bytes >= FILE_BYTES) {
            self.close()?;
        }
        let open = match &mut self.open {
            Some(open) => open,
            None => self.open.insert(Open::create(&self.folder, self.files.len() + 1)?),
        };
        open.add(key, value, ttl).map_err(at("writing", &self.folder.join(&open.name)))?;
        self.rows += 1;
        self.has_ttls |= ttl.is_some();
        Ok(())
    }

    /// Syncs the last file to disk, and returns the manifest of all files.
    pub fn finish(mut self, cluster_id: String, timestamp: u64) -> Result<Manifest, Failure> {
        self.close()?;
        Ok(Manifest::new(cluster_id, timestamp, self.files, self.has_ttls))
    }

    fn close(&mut self) -> Result<(), Failure> {
        if let Some(open) = self.open.take() {
            let path = self.folder.join(&open.name);
            self.files.push(open.close().map_err(at("writing", &path))?);
        }
        Ok(())
    }
}

impl Open {
    fn create(folder: &Path, number: usize) -> Result<Self, Failure> {
        let name = format!("{number:05}.rows");
        let path = folder.join(&name);
        let file = BufWriter::new(fs::File::create_new(&path).map_err(at("creating", &path))?);
        Ok(Self { name, file, hash: Sha256::new(), rows: 0, bytes: 0 })
    }

    fn add(&mut self, key: &[u8], value: &[u8], ttl: Option<Duration>) -> io::Result<()> {
        let length = |part: &[u8]| u32::try_from(part.len()).map_err(io::Error::other);
        let millis = ttl.map(|ttl| u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX).to_be_bytes());
        let (flag, millis) = millis.as_ref().map_or((0, &[][..]), |millis| (HAS_TTL, &millis[..]));
        for part in
            [&(length(key)? | flag).to_be_bytes()[..], &length(value)?.to_be_bytes(), millis, key, value]
        {
            self.file.write_all(part)?;
            self.hash.update(part);
            self.bytes += part.len() as u64;
        }
        self.rows += 1;
        Ok(())
    }

    fn close(self) -> io::Result<File> {
        let Self { name, file, hash, rows, bytes } = self;
        file.into_inner().map_err(io::IntoInnerError::into_error)?.sync_all()?;
        Ok(File { name, rows, bytes, sha256: to_hex(&hash.finalize()) })
    }
}

/// Returns the length and the SHA-256 of a file.
pub fn checksum(path: &Path) -> Result<(u64, String), Failure> {
    let sum = || {
        let (mut file, mut hash) = (fs::File::open(path)?, Sha256::new());
        let (mut buffer, mut bytes) = (vec![0; 1 << 16], 0);
        loop {
            match file.read(&mut buffer)? {
                0 => return Ok((bytes, to_hex(&hash.finalize()))),
                read => {
                    hash.update(&buffer[..read]);
                    bytes += read as u64;
                }
            }
        }
    };
    sum().map_err(at("reading", path))
}

pub struct Reader {
    path: PathBuf,
    file: BufReader<fs::File>,
    left: u64,
}

impl Reader {
    pub fn open(folder: &Path, file: &File) -> Result<Self, Failure> {
        let path = folder.join(&file.name);
        let open = fs::File::open(&path).map_err(at("reading", &path))?;
        Ok(Self { path, file: BufReader::new(open), left: file.rows })
    }

    /// Returns the next row, or `None` after the last one, where the file must end.
    pub fn next(&mut self) -> Result<Option<Row>, Failure> {
        if self.left == 0 {
            let rest = self.file.fill_buf().map_err(at("reading", &self.path))?;
            let more = || format!("{} has more rows than the manifest says", self.path.display());
            return if rest.is_empty() { Ok(None) } else { Err(Failure::Local(more())) };
        }
        self.left -= 1;
        self.row().map(Some).map_err(at("reading", &self.path))
    }

    fn row(&mut self) -> io::Result<Row> {
        let (key, value) = (u32::from_be_bytes(self.number()?), u32::from_be_bytes(self.number()?));
        let ttl = match key & HAS_TTL {
            0 => None,
            _ => Some(Duration::from_millis(u64::from_be_bytes(self.number()?))),
        };
        Ok(Row { key: self.part(key & !HAS_TTL)?, value: self.part(value)?, ttl })
    }

    fn number<const BYTES: usize>(&mut self) -> io::Result<[u8; BYTES]> {
        let mut bytes = [0; BYTES];
        self.file.read_exact(&mut bytes)?;
        Ok(bytes)
    }

    fn part(&mut self, length: u32) -> io::Result<Bytes> {
        if length > MAX_BYTES {
            return Err(io::Error::new(
                ErrorKind::InvalidData,
                format!("damaged: a key or value of {length} bytes"),
            ));
        }
        let mut part = vec![0; length as usize];
        self.file.read_exact(&mut part)?;
        Ok(part.into())
    }
}

/// Returns a function that adds the name of the file to an error.
pub fn at(doing: &str, path: &Path) -> impl FnOnce(io::Error) -> Failure {
    let doing = format!("{doing} {}", path.display());
    move |error| Failure::local(doing, error)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn export(folder: &Path) -> Manifest {
        let mut writer = Writer::create(folder).unwrap();
        // This fills more than one file.
        let value = vec![7; 1 << 20];
        (0..=64_u8).for_each(|key| writer.add(&[key], &value, None).unwrap());
        writer.add(b"\xff", b"", None).unwrap();
        let manifest = writer.finish("ab".into(), 5).unwrap();
        manifest.write(folder).unwrap();
        manifest
    }

    #[test]
    fn files_can_be_read_back_and_damage_is_detected() {
        let folder = tempfile::tempdir().unwrap();
        let written = export(folder.path());
        let manifest = Manifest::read(folder.path()).unwrap();
        assert_eq!((manifest.files.len(), manifest.rows()), (2, 66));
        assert_eq!(manifest.files, written.files);
        manifest.verify(folder.path()).unwrap();
        let mut keys = Vec::new();
        for file in &manifest.files {
            let mut reader = Reader::open(folder.path(), file).unwrap();
            while let Some(Row { key, .. }) = reader.next().unwrap() {
                keys.extend(key);
            }
        }
        assert_eq!(keys, (0..=64).chain([0xff]).collect::<Vec<u8>>());

        // The number of rows must match exactly.
        for rows in [1, 3] {
            let mut wrong = Manifest::read(folder.path()).unwrap();
            assert_eq!(wrong.files[1].rows, 2);
            wrong.files[1].rows = rows;
            assert!(matches!(wrong.verify(folder.path()), Err(Failure::Local(_))), "{rows} rows");
        }

        let damaged = folder.path().join(&manifest.files[1].name);
        let mut bytes = fs::read(&damaged).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        fs::write(&damaged, &bytes).unwrap();
        let error = manifest.verify(folder.path()).unwrap_err().to_string();
        assert!(error.contains("00002.rows is damaged"), "{error}");
        fs::remove_file(&damaged).unwrap();
        assert!(matches!(manifest.verify(folder.path()), Err(Failure::Local(_))));
    }

    #[test]
    fn only_ttls_change_the_format() {
        let written = |ttl| {
            let folder = tempfile::tempdir().unwrap();
            let mut writer = Writer::create(folder.path()).unwrap();
            writer.add(b"k", b"v", ttl).unwrap();
            let manifest = writer.finish("ab".into(), 5).unwrap();
            assert_eq!(manifest.verify(folder.path()).unwrap(), ttl.map(|ttl| [ttl; 2]));
            let format = serde_json::to_value(&manifest).unwrap()["format"].as_u64().unwrap();
            (format, fs::read(folder.path().join("00001.rows")).unwrap())
        };
        assert_eq!(written(None), (1, b"\0\0\0\x01\0\0\0\x01kv".to_vec()));
        let row = b"\x80\0\0\x01\0\0\0\x01\0\0\0\0\0\0\x27\x10kv";
        assert_eq!(written(Some(Duration::from_secs(10))), (2, row.to_vec()));
    }

    #[test]
    fn incomplete_exports_are_refused_and_nothing_is_overwritten() {
        let folder = tempfile::tempdir().unwrap();
        drop(Writer::create(folder.path()).unwrap().add(b"k", b"v", None));
        assert!(matches!(Manifest::read(folder.path()), Err(Failure::Local(_))));
        assert!(matches!(Writer::create(folder.path()), Err(Failure::Usage(_))));
        let manifest = Manifest::new("ab".into(), 5, Vec::new(), false);
        manifest.write(folder.path()).unwrap();
        let path = folder.path().join("manifest.json");
        let text = fs::read_to_string(&path).unwrap();
        fs::write(&path, text.replace("\"format\": 1", "\"format\": 4")).unwrap();
        assert!(Manifest::read(folder.path()).unwrap_err().to_string().contains("format 4"));
        let file = r#"{"name": "../x", "rows": 1, "bytes": 1, "sha256": ""}"#;
        fs::write(&path, text.replace("[]", &format!("[{file}]"))).unwrap();
        assert!(Manifest::read(folder.path()).unwrap_err().to_string().contains("../x"));
    }
}
