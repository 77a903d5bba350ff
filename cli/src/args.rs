//! Command-line arguments and help.

use std::os::unix::net::UnixStream;
use std::path::PathBuf;

use clap::{Parser, Subcommand, ValueEnum};
use proto::{LOCAL_ADDRESS, LOCAL_SOCKET};

use crate::access::AccessArgs;
use crate::admin::AdminArgs;
use crate::backup::BackupArgs;
use crate::certs::Certs;
use crate::connection::{ADMIN_ENDPOINT, Connection, ENDPOINT, ETCD_ENDPOINT, Endpoints};
use crate::data::args::{Cas, DelRange, Get, Put, Scan};
use crate::failure::{EXIT_CODES, Failure};
use crate::keep_alive::KeepAlive;
use crate::lock::Lock;
use crate::ranges::RangesArgs;
use crate::recover::RecoverArgs;
use crate::restore::RestoreArgs;
use crate::txn::Txn;
use crate::values;
use crate::watch::Watch;

const EXAMPLES: &str = "\
Examples:
  kvctl put greeting hello                 set a key
  kvctl get greeting                       print its value
  kvctl cas greeting hi --if-value hello   set it only if its value is `hello`
  kvctl scan --prefix user/ -o json        list keys, one JSON object per line
  kvctl put photo --file photo.jpg         read the value from a file; `--file -` reads standard input
  kvctl watch user/                        print every change to these keys
  kvctl lock backup -- ./backup.sh         run a command while holding a lock
  kvctl status                             check the health of the cluster

One reachable endpoint is enough: every node accepts every command, and kvctl finds the other nodes.";

/// Read, write and administer a KvCluster
#[derive(Parser, Debug)]
#[command(name = "kvctl", version, after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
pub struct Args {
    #[command(flatten)]
    pub connection: Connection,
    /// Output format
    #[arg(short, long, global = true, value_enum, ignore_case = true, default_value_t = Output::Text)]
    pub output: Output,
    /// Read and print all keys and values as hexadecimal digits, which allows arbitrary bytes
    #[arg(long, global = true)]
    pub hex: bool,
    #[command(subcommand)]
    pub command: Command,
}

impl Args {
    /// Splits and checks the list of addresses that the command uses.
    pub fn read_endpoints(&mut self) -> Result<(), Failure> {
        let (uses_clients, admin) = match &mut self.command {
            Command::Export { etcd: true, .. } if self.connection.endpoints == [ENDPOINT] => {
                self.connection.endpoints = vec![ETCD_ENDPOINT.to_owned()];
                return Ok(());
            }
            Command::Certs(_) | Command::Completions { .. } => return Ok(()),
            // It can do without the port for administration, whose default only goes with that of the client port.
            Command::Status(Endpoints { list }) => {
                let is_unset = *list == [ADMIN_ENDPOINT] && self.connection.endpoints != [ENDPOINT];
                *list = values::addresses(list).ok().filter(|_| !is_unset).unwrap_or_default();
                (true, None)
            }
            Command::Backup(_) | Command::Restore(_) => (true, self.command.admin_endpoints()),
            _ => (self.command.admin_endpoints().is_none(), self.command.admin_endpoints()),
        };
        for list in admin.into_iter().chain(uses_clients.then_some(&mut self.connection.endpoints)) {
            // The address that stands for the socket has no port.
            if *list != [LOCAL_ADDRESS] {
                *list = values::addresses(list)?;
            }
        }
        Ok(())
    }

    /// Uses the socket of the node that this environment describes, unless the user has chosen another way.
    pub fn prefer_socket(&mut self) -> Result<(), Failure> {
        let Connection { endpoints, tls, socket, .. } = &mut self.connection;
        if let (Command::Export { etcd: true, .. }, Some(_)) = (&self.command, &socket) {
            return Err(Failure::Usage("a socket does not serve etcd's API: set --endpoints".to_owned()));
        }
        // A node that is halted has no socket.
        let may_halt = matches!(&self.command, Command::Recover(recover) if recover.may_halt())
            || matches!(&self.command, Command::Restore(restore) if restore.prefix.is_none());
        if may_halt && socket.is_some() {
            return Err(Failure::Usage("this command cannot use a socket: set --admin-endpoint".to_owned()));
        }
        if !may_halt && socket.is_none() && *endpoints == [ENDPOINT] && tls.settings()?.is_none() {
            let data = std::env::var_os("KV_NODE_DATA_DIR").map(PathBuf::from);
            // A node that is damaged does not listen on the file of its last start.
            *socket =
                data.map(|data| data.join(LOCAL_SOCKET)).filter(|file| UnixStream::connect(file).is_ok());
        }
        if socket.is_some() {
            if *endpoints != [ENDPOINT] {
                return Err(Failure::Usage(
                    "a socket and endpoints may lead to different clusters: set only one of them".to_owned(),
                ));
            }
            *endpoints = vec![LOCAL_ADDRESS.to_owned()];
            if let Some(list) = self.command.admin_endpoints().filter(|list| **list == [ADMIN_ENDPOINT]) {
                *list = vec![LOCAL_ADDRESS.to_owned()];
            }
        }
        Ok(())
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum Output {
    /// Readable text
    Text,
    /// One JSON object per line, for programs
    Json,
}

#[derive(Subcommand, Debug)]
pub enum Command {
    /// Print the value of a key
    Get(Get),
    /// Set a key
    Put(Put),
    /// Set a key if a condition on it holds (compare and set)
    Cas(Cas),
    /// Delete a key
    Del {
        /// The key
        #[arg(allow_negative_numbers = true)]
        key: String,
    },
    /// Delete a range of keys
    #[command(
        after_help = "The tables and roles of SQL stay, also with --all, unless you give --paged and a range that starts among their keys. \
        To delete them all, run `kvctl --hex del-range --paged --prefix ff73716c2f`."
    )]
    DelRange(DelRange),
    /// List keys in order
    Scan(Scan),
    /// Apply several operations atomically if all conditions hold
    #[command(after_help = crate::batch::SYNTAX)]
    Write {
        /// File with the conditions and operations; `-` reads standard input
        #[arg(default_value = "-")]
        file: PathBuf,
    },
    /// Run a script of reads, conditions and writes as one transaction
    Txn(Txn),
    /// Find out what became of a write that ended with exit code 4
    #[command(
        after_help = "If the write was done, this prints its version. If not, it never will be: the exit code \
        is 1, and you can repeat the command."
    )]
    Settle {
        /// The name of the write, as printed by the command that made it
        write: kvcluster::Unsettled,
    },
    /// Print every change to some keys, in the order of commits, until stopped
    Watch(Watch),
    /// Keep a key that was put with --ttl from expiring, until stopped
    KeepAlive(KeepAlive),
    /// Wait for a lock, and run a command while holding it
    Lock(Lock),
    /// Show the state of each member
    #[command(after_help = "Regions and rules are shown if --admin-endpoint answers, and you may use it.")]
    Status(Endpoints),
    /// List the members and the leader
    Members,
    /// Administer the members, through port 7401 of a node
    Admin(AdminArgs),
    /// List, split and place the ranges that the keys are divided into, through port 7401 of a node
    Ranges(RangesArgs),
    /// Show, explain and change who may do what, through port 7401 of a node
    Access(AccessArgs),
    /// Back up all keys to a bucket or a folder, and list, verify or prune backups
    Backup(BackupArgs),
    /// Restore a backup into empty nodes, or some of its keys into a cluster
    Restore(RestoreArgs),
    /// Bring back a cluster that has lost the disks of a majority, through port 7401 of its nodes
    Recover(RecoverArgs),
    /// Export a consistent snapshot of all keys and values to a new folder
    #[command(
        after_help = "The folder also has a manifest.json with the checksums of all files. Versions and sessions \
        are not exported, but TTLs are. The cluster keeps the snapshot readable until the export has finished."
    )]
    Export {
        /// The folder to create; if it exists, it must be empty
        folder: PathBuf,
        /// Export the keys and leases of etcd's API instead, from an etcd or a KvCluster. Set --endpoints to its port 2379
        #[arg(long)]
        etcd: bool,
    },
    /// Import an export into an empty cluster
    #[command(
        after_help = "All checksums are verified before the first write. An interrupted import cannot be \
        resumed: delete what it wrote with `kvctl del-range --all --paged`, and any SQL tables with \
        `kvctl --hex del-range --paged --prefix ff73716c2f`, then import again. TTLs begin anew.\n\n\
        With --etcd, only the etcd keyspace must be empty. It serves nothing until the import is complete, so repeat \
        one that was interrupted."
    )]
    Import {
        /// The folder written by `kvctl export`
        #[arg(required_unless_present = "abandon")]
        folder: Option<PathBuf>,
        /// Import what `kvctl export --etcd` has written into the etcd keyspace, through port 7401
        #[arg(long)]
        etcd: bool,
        /// End an interrupted import that cannot be repeated. What it has added stays
        #[arg(long, requires = "etcd", conflicts_with = "folder")]
        abandon: bool,
        #[command(flatten)]
        endpoints: Endpoints,
    },
    /// Make an authority and a certificate for TLS, for trials and small installations
    #[command(
        after_help = "Repeat the command to renew the certificate: nodes read it again without a restart."
    )]
    Certs(Certs),
    /// Print a completion script for your shell
    #[command(
        after_help = "Example: kvctl completions bash > ~/.local/share/bash-completion/completions/kvctl"
    )]
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
}

impl Command {
    /// Returns the addresses for administration, if the command uses any.
    fn admin_endpoints(&mut self) -> Option<&mut Vec<String>> {
        match self {
            Command::Status(endpoints)
            | Command::Import { etcd: true, endpoints, .. }
            | Command::Admin(AdminArgs { endpoints, .. })
            | Command::Access(AccessArgs { endpoints, .. })
            | Command::Ranges(RangesArgs { endpoints, .. })
            | Command::Backup(BackupArgs { endpoints, .. })
            | Command::Restore(RestoreArgs { endpoints, .. })
            | Command::Recover(RecoverArgs { endpoints, .. }) => Some(&mut endpoints.list),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn definition_is_consistent() {
        Args::command().debug_assert();
    }

    /// Returns the full names of the commands that have no subcommands.
    fn leaves(prefix: &str, command: &clap::Command) -> Vec<String> {
        let name = format!("{prefix}{}", command.get_name());
        let inner: Vec<_> =
            command.get_subcommands().flat_map(|inner| leaves(&format!("{name} "), inner)).collect();
        let is_leaf = inner.is_empty() || command.is_subcommand_negates_reqs_set();
        inner.into_iter().chain(is_leaf.then_some(name)).collect()
    }

    /// clap would give both the same value.
    #[test]
    fn no_option_has_the_id_of_a_global_one() {
        let root = Args::command();
        let mut commands: Vec<_> = root.get_subcommands().collect();
        while let Some(command) = commands.pop() {
            for id in command.get_arguments().map(clap::Arg::get_id) {
                assert!(root.get_arguments().all(|global| global.get_id() != id), "{id} of {command}");
            }
            commands.extend(command.get_subcommands());
        }
    }

    #[test]
    fn the_reference_lists_every_command() {
        let page = include_str!("../../docs/reference/kvctl.md");
        let items = page.lines().filter_map(|line| line.strip_prefix("- `")?.split('`').next());
        // Arguments are in capitals.
        let mut listed: Vec<&str> =
            items.filter_map(|item| item.split(char::is_uppercase).next()).map(str::trim_end).collect();
        let mut commands = leaves("", &Args::command());
        listed.sort_unstable();
        commands.sort_unstable();
        assert_eq!(listed, commands, "docs/reference/kvctl.md needs one item for each command");
    }

    fn parsed(arguments: &[&str]) -> Result<Args, String> {
        let mut args =
            Args::try_parse_from(["kvctl"].iter().chain(arguments)).map_err(|error| error.to_string())?;
        args.read_endpoints().map_err(|failure| failure.to_string())?;
        Ok(args)
    }

    #[test]
    fn addresses_are_read_as_people_type_them() {
        for list in
            [" a:1 , b:2\n", "a:1,b:2,", "a:1\r\nb:2\r\n", "a:1 b:2", "a:1;b:2", "http://a:1,http://b:2/"]
        {
            assert_eq!(parsed(&["status", "-e", list]).unwrap().connection.endpoints, ["a:1", "b:2"]);
            let command = parsed(&["admin", "status", "--admin-endpoint", list]).unwrap().command;
            let Command::Admin(admin) = command else { panic!("{command:?}") };
            assert_eq!(admin.endpoints.list, ["a:1", "b:2"]);
        }
        for (list, cause) in [("https://a:1", "without https://"), ("a:1,b", "host:port"), (" ,", "is empty")]
        {
            assert!(parsed(&["status", "-e", list]).unwrap_err().contains(cause), "{list}");
            assert!(parsed(&["ranges", "--admin-endpoint", list]).unwrap_err().contains(cause), "{list}");
        }
    }

    /// The global option would get the value of the other argument.
    #[test]
    fn no_argument_has_the_id_of_a_global_option() {
        let root = Args::command();
        let globals: Vec<_> =
            root.get_arguments().filter(|of| of.is_global_set()).map(clap::Arg::get_id).collect();
        let mut commands: Vec<_> = root.get_subcommands().collect();
        while let Some(command) = commands.pop() {
            for argument in command.get_arguments() {
                assert!(
                    !globals.contains(&argument.get_id()),
                    "{} {}",
                    command.get_name(),
                    argument.get_id()
                );
            }
            commands.extend(command.get_subcommands());
        }
    }

    #[test]
    fn other_values_are_read_as_people_type_them() {
        let line =
            ["status", "-o", "JSON", "--timeout", "1h", "--tls-ca-file", "ca.crt\r", "--tls-name", "kv\n"];
        let Args { connection: Connection { timeout, tls, .. }, output, .. } = parsed(&line).unwrap();
        assert_eq!((output, timeout.as_secs()), (Output::Json, 3_600));
        assert_eq!((tls.ca_file, tls.name), (Some("ca.crt".into()), Some("kv".into())));
        assert!(parsed(&["status", "--timeout", "5"]).unwrap_err().contains("as in 100ms"));
        assert!(parsed(&["status", "--token-file", ""]).unwrap_err().contains("unset the variable"));
    }

    #[test]
    fn keys_and_values_can_be_negative_numbers() {
        for line in [
            "kvctl put temperature -5",
            "kvctl put -5 -0.5 --timeout 1s",
            "kvctl cas temperature -4 --if-value -5",
            "kvctl get -5",
            "kvctl del -5",
            "kvctl scan -5 -4",
            "kvctl del-range --prefix -5",
        ] {
            Args::try_parse_from(line.split(' ')).unwrap_or_else(|error| panic!("{line}: {error}"));
        }
        // This is most likely a mistake. The message says how to pass the value literally.
        let slip = Args::try_parse_from(["kvctl", "put", "k", "-v"]).unwrap_err().to_string();
        assert!(slip.contains("-- -v"), "{slip}");
    }

    #[test]
    fn ambiguous_arguments_are_refused() {
        let refused = |line: &str| Args::try_parse_from(line.split(' ')).is_err();
        for line in [
            "kvctl put k",
            "kvctl put k v --file f",
            "kvctl cas k v",
            "kvctl cas k v --if-absent --if-exists",
            "kvctl scan",
            "kvctl scan a --prefix b",
            "kvctl scan --all --prefix b",
            "kvctl get k --at 1 --stale 1s",
            "kvctl put k v --ttl 10",
            "kvctl put k v --ttl 0s",
            "kvctl watch",
            "kvctl watch a --key b",
            "kvctl keep-alive k 0",
            "kvctl lock name",
            "kvctl lock name ls",
        ] {
            assert!(refused(line), "{line}");
        }
        for line in [
            "kvctl put k v",
            "kvctl put k --file -",
            "kvctl cas k v --if-version 0",
            "kvctl cas k v --if-absent --ttl 1m",
            "kvctl watch --prefix a --after 7",
            "kvctl lock name --wait 0s -- ls -l --ttl",
            "kvctl scan a b",
            "kvctl scan a",
            "kvctl scan --all --reverse",
            "kvctl get k --stale 1s -o json --endpoints a:1,b:2",
        ] {
            assert!(!refused(line), "{line}");
        }
    }
}
