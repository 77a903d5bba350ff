//! The command line. Each setting is a flag of the same name.

use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::LazyLock;

use clap::error::ErrorKind;
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};

use super::dev::Ports;
use crate::config::{ConfigError, Effective, Origin, SETTINGS};

/// The parsed command line.
#[derive(Clone, PartialEq, Debug)]
pub enum Invocation {
    /// Run a node.
    Run(Effective),
    /// Run three nodes for development.
    Dev {
        /// The folder for their data.
        data: PathBuf,
        /// The ports that they listen on.
        ports: Ports,
        /// Whether to make certificates and require TLS.
        tls: bool,
        /// The settings that they share.
        common: Effective,
    },
    /// Print the configuration in effect.
    PrintConfig(Effective),
    /// Print the list of all settings.
    Reference,
}

/// Why nothing was started.
#[derive(Debug)]
pub enum Refused {
    /// The command line is wrong, or asks for the help or the version.
    CommandLine(clap::Error),
    /// The configuration is wrong.
    Configuration {
        /// What is wrong.
        error: Box<ConfigError>,
        /// Where to write the reason for the exit, if that could be determined.
        termination_log: Option<PathBuf>,
    },
}

impl Refused {
    /// Returns whether the help or the version was requested, which is not an error.
    #[must_use]
    pub fn is_help(&self) -> bool {
        let Refused::CommandLine(error) = self else { return false };
        matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion)
    }
}

/// Settings that three nodes cannot share.
const OF_ONE_NODE: [&str; 10] = [
    "data_dir",
    "client_listen",
    "peer_listen",
    "http_listen",
    "client_advertise",
    "peer_advertise",
    "etcd_listen",
    "etcd_advertise",
    "peer_addresses",
    "peer_address_template",
];

/// The flags of all settings, without the leading dashes.
static FLAGS: LazyLock<Vec<String>> =
    LazyLock::new(|| SETTINGS.iter().map(|setting| setting.name.replace('_', "-")).collect());

fn is_common(name: &str) -> bool {
    !OF_ONE_NODE.contains(&name)
}

fn settings(command: Command, wanted: impl Fn(&str) -> bool) -> Command {
    let config = Arg::new("config")
        .long("config")
        .value_name("FILE")
        .value_parser(value_parser!(PathBuf))
        .help("YAML file with settings; environment variables and flags take precedence");
    let flags = SETTINGS.iter().zip(&*FLAGS).filter(|(setting, _)| wanted(setting.name));
    let flags = flags.map(|(setting, flag)| {
        let flag = Arg::new(setting.name)
            .long(flag.as_str())
            .value_name("VALUE")
            .help(setting.about.trim())
            .hide_possible_values(true);
        if setting.is_switch() { flag.num_args(0..=1).default_missing_value("true") } else { flag }
    });
    command.arg(config).args(flags)
}

fn command() -> Command {
    let data = Arg::new("data")
        .long("data")
        .value_name("DIR")
        .default_value("kv-dev")
        .value_parser(value_parser!(PathBuf))
        .help("Folder for the data of the three nodes");
    let port = Arg::new("first-port")
        .long("first-port")
        .value_name("PORT")
        .default_value("7400")
        .value_parser(value_parser!(u16).range(1..=i64::from(Ports::LAST_FIRST)))
        .help("Client port of the first node; its other ports are the next two, and each further node's are 10 higher");
    let tls = Arg::new("tls")
        .long("tls")
        .action(ArgAction::SetTrue)
        .help("Make certificates in the data folder, and require TLS");
    let etcd = Arg::new("etcd")
        .long("etcd")
        .value_name("PORT")
        .num_args(0..=1)
        .default_missing_value("2379")
        .value_parser(value_parser!(u16).range(1..=i64::from(Ports::LAST_FIRST)))
        .help(
            "Serve etcd's API on this port of the first node, or on 2379; each further node's is 10 higher",
        );
    let print =
        Command::new("print").about("Print the configuration in effect, and where each value comes from");
    let reference = Command::new("reference").about("Print the list of all settings");
    Command::new("kv-node")
        .version(env!("CARGO_PKG_VERSION"))
        .about("A KvCluster node")
        .subcommand_required(true)
        .arg_required_else_help(true)
        .subcommand(settings(Command::new("run").about("Run a node"), |_| true))
        .subcommand(settings(
            Command::new("dev")
                .about("Run three nodes in one process, for development")
                .args([data, port, tls, etcd]),
            is_common,
        ))
        .subcommand(
            Command::new("config")
                .about("Show the configuration")
                .subcommand_required(true)
                .subcommand(settings(print, |_| true))
                .subcommand(reference),
        )
}

/// Parses the command line, the environment and the configuration file.
///
/// # Errors
/// One of them is wrong, or the command line asks for the help or the version.
pub fn read(
    arguments: impl IntoIterator<Item = OsString>,
    environment: impl IntoIterator<Item = (String, String)>,
) -> Result<Invocation, Refused> {
    let matches = command().try_get_matches_from(arguments).map_err(Refused::CommandLine)?;
    match matches.subcommand() {
        Some(("dev", dev)) => {
            let data = dev.get_one::<PathBuf>("data").cloned().unwrap_or_default();
            let ports = Ports {
                first: dev.get_one("first-port").copied().unwrap_or_default(),
                etcd: dev.get_one("etcd").copied(),
            };
            let tls = dev.get_flag("tls");
            let mut common = effective(dev, environment, is_common)?;
            if common.origin("log_level") == Origin::Default {
                // The routine lines of three nodes would hide the instructions.
                common.config.log_level = "warn".into();
            }
            Ok(Invocation::Dev { data, ports, tls, common })
        }
        Some(("config", config)) => match config.subcommand() {
            Some(("print", print)) => Ok(Invocation::PrintConfig(effective(print, environment, |_| true)?)),
            _ => Ok(Invocation::Reference),
        },
        Some((_, run)) => Ok(Invocation::Run(effective(run, environment, |_| true)?)),
        // Clap requires a subcommand.
        None => Ok(Invocation::Reference),
    }
}

fn effective(
    matches: &ArgMatches,
    environment: impl IntoIterator<Item = (String, String)>,
    wanted: impl Fn(&str) -> bool,
) -> Result<Effective, Refused> {
    let flags = SETTINGS.iter().filter(|setting| wanted(setting.name)).filter_map(|setting| {
        let value = matches.get_one::<String>(setting.name)?;
        Some((setting.name.to_owned(), value.clone()))
    });
    let flags: Vec<_> = flags.collect();
    let environment: Vec<_> = environment.into_iter().collect();
    let path = matches.get_one::<PathBuf>("config");
    let loaded = Effective::load(path.map(PathBuf::as_path), environment.clone(), flags.clone());
    loaded.map_err(|error| {
        let said = flags.into_iter().find(|(name, _)| name == "termination_log");
        let said = said.or(environment.into_iter().find(|(name, _)| name == "KV_NODE_TERMINATION_LOG"));
        Refused::Configuration { error: Box::new(error), termination_log: said.map(|(_, path)| path.into()) }
    })
}
