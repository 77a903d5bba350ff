//! Small disks for nodes, and files that fill them. Mounting a disk needs root.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::fs::fstatvfs;

use crate::Cluster;

/// A small file system mounted over the data folder of a node until this is dropped. It has to be larger than the disk
/// reserve of the node: a node below its reserve is sent no entries.
#[derive(Debug)]
pub struct SmallDisk {
    /// Where it is mounted.
    pub folder: PathBuf,
}

impl SmallDisk {
    /// Restarts a node with its data on a 2 GiB file system.
    pub async fn under(cluster: &mut Cluster, node: u64) -> Self {
        Self::of("2g", cluster, node).await
    }

    /// Restarts a node with its data on a file system of this size.
    pub async fn of(size: &str, cluster: &mut Cluster, node: u64) -> Self {
        let node = cluster.node_mut(node);
        node.kill();
        let (data, aside) = (node.data(), node.data().with_extension("aside"));
        fs::rename(&data, &aside).unwrap();
        fs::create_dir(&data).unwrap();
        let options = ["-t", "tmpfs", "-o", &format!("size={size}"), "tmpfs"];
        let mounted = Command::new("mount").args(options).arg(&data).status().unwrap();
        assert!(mounted.success(), "mount {}", data.display());
        let small = Self { folder: data.clone() };
        let copied = Command::new("cp").arg("-a").args([&aside.join("."), &data]).status().unwrap();
        assert!(copied.success(), "cp -a {} {}", aside.display(), data.display());
        node.start();
        node.wait_live().await;
        small
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Processes may still use the file system. With --lazy, it disappears when they exit.
        let _ = Command::new("umount").arg("--lazy").arg(&self.folder).status();
    }
}

/// A file that takes up free space until this is dropped.
#[derive(Debug)]
pub struct Filler(PathBuf);

impl Filler {
    /// Fills the disk until at most `spared` bytes are free.
    pub async fn fill(folder: &Path, name: &str, spared: u64) -> Self {
        let path = folder.join(name);
        // Runs on another thread, so that the load continues.
        let filled = tokio::task::spawn_blocking(move || {
            let mut file = File::create(&path).unwrap();
            while free(&file) > spared && file.write_all(&[7; 1 << 16]).is_ok() {}
            while free(&file) > spared && file.write_all(&[7]).is_ok() {}
            path
        });
        Self(filled.await.unwrap())
    }
}

impl Drop for Filler {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

fn free(file: &File) -> u64 {
    let disk = fstatvfs(file).unwrap();
    disk.f_bavail * disk.f_frsize
}
