//! `inet` and `cidr`.
//!
//! Their values are byte strings that sort as PostgreSQL sorts addresses: the length of the address, the network, the
//! length of the mask, and then the whole address.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::binary::Reader;
use crate::{Error, Result, Scalar, Value, bail, error, text};

/// How the binary format marks an address of 4 bytes, and one of 16.
const FAMILIES: [u8; 2] = [2, 3];

/// An IP address with a netmask.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Network {
    /// The address.
    pub address: IpAddr,
    /// The length of the mask, which is at most [`Network::width`].
    pub bits: u8,
}

impl Network {
    /// Returns the length of the address, in bits.
    #[must_use]
    pub fn width(self) -> u8 {
        if self.address.is_ipv4() { 32 } else { 128 }
    }

    /// Combines the address with the bits that the mask leaves to hosts.
    #[must_use]
    pub fn map(self, combine: fn(u128, u128) -> u128) -> Self {
        let hosts = u128::MAX.checked_shr(u32::from(128 - self.width() + self.bits)).unwrap_or(0);
        let address = match self.address {
            IpAddr::V4(it) => Ipv4Addr::from_bits(combine(it.to_bits().into(), hosts) as u32).into(),
            IpAddr::V6(it) => Ipv6Addr::from_bits(combine(it.to_bits(), hosts)).into(),
        };
        Self { address, ..self }
    }

    /// Clears the bits of the host.
    #[must_use]
    pub fn masked(self) -> Self {
        self.map(|address, hosts| address & !hosts)
    }

    /// Returns the address with a mask that has all bits.
    #[must_use]
    pub fn host(self) -> Self {
        Self { bits: self.width(), ..self }
    }

    /// Returns whether the other network is this one, or a part of it.
    #[must_use]
    pub fn contains(self, other: Self) -> bool {
        self.width() == other.width()
            && self.bits <= other.bits
            && self.masked() == Self { bits: self.bits, ..other }.masked()
    }

    /// Returns the value.
    #[must_use]
    pub fn value(self) -> Value {
        let (length, bits) = (vec![self.width() / 8], vec![self.bits]);
        Value::Bytea([length, self.masked().octets(), bits, self.octets()].concat().into())
    }

    /// Takes a value apart.
    pub fn of(value: &Value) -> Result<Self> {
        let bytes = value.as_bytea()?;
        let network = match bytes.split_at(bytes.len() / 2).1 {
            [bits, octets @ ..] => Self::new(octets, *bits),
            [] => None,
        };
        network.ok_or_else(|| Error::corrupt("an IP address"))
    }

    /// Returns the text that values of a type have. An `inet` leaves out a mask that has all bits.
    #[must_use]
    pub fn text(self, scalar: Scalar) -> String {
        let host = Address(self.address);
        if scalar == Scalar::Inet && self == self.host() {
            host.to_string()
        } else {
            format!("{host}/{}", self.bits)
        }
    }

    fn new(octets: &[u8], bits: u8) -> Option<Self> {
        let address = <[u8; 4]>::try_from(octets).map(IpAddr::from);
        let address = address.or_else(|_| <[u8; 16]>::try_from(octets).map(IpAddr::from)).ok()?;
        Some(Self { address, bits }).filter(|network| bits <= network.width())
    }

    fn octets(self) -> Vec<u8> {
        match self.address {
            IpAddr::V4(address) => address.octets().into(),
            IpAddr::V6(address) => address.octets().into(),
        }
    }

    pub(crate) fn parse(text: &str, scalar: Scalar) -> Result<Self> {
        let is_cidr = scalar == Scalar::Cidr;
        if is_cidr && (text.starts_with("0x") || text.starts_with("0X")) {
            return Err(Error::unsupported("a cidr in hexadecimal"));
        }
        let (address, mask) =
            text.split_once('/').map_or((text, None), |(address, mask)| (address, Some(mask)));
        let network =
            if text.contains(':') { parse_v6(address, mask) } else { parse_v4(address, mask, is_cidr) };
        let network = network.ok_or_else(|| text::invalid(scalar.sql_name(), text))?;
        if is_cidr && network != network.masked() {
            return Err(error!(INVALID_TEXT_REPRESENTATION, "invalid cidr value: \"{text}\"")
                .with_detail("Value has bits set to right of mask."));
        }
        Ok(network)
    }

    pub(crate) fn read_binary(reader: &mut Reader<'_>, scalar: Scalar) -> Result<Self> {
        let [family, bits, _, length] = reader.take()?;
        let network = match (FAMILIES.iter().position(|known| *known == family), length) {
            (Some(0), 4) => Self::new(&reader.take::<4>()?, bits),
            (Some(1), 16) => Self::new(&reader.take::<16>()?, bits),
            _ => None,
        };
        match network {
            Some(network) if scalar == Scalar::Inet || network == network.masked() => Ok(network),
            _ => bail!(INVALID_BINARY_REPRESENTATION, "invalid external \"{}\" value", scalar.sql_name()),
        }
    }

    pub(crate) fn write_binary(self, scalar: Scalar, out: &mut Vec<u8>) {
        let family = FAMILIES[usize::from(self.address.is_ipv6())];
        out.extend([family, self.bits, (scalar == Scalar::Cidr).into(), self.width() / 8]);
        out.extend(self.octets());
    }
}

fn decimal(text: &str) -> Option<u8> {
    text.parse().ok().filter(|_| !text.starts_with('+'))
}

fn parse_v6(address: &str, mask: Option<&str>) -> Option<Network> {
    let bits = mask.map_or(Some(128), |mask| decimal(mask).filter(|bits| bits.to_string() == mask))?;
    Network::new(&address.parse::<Ipv6Addr>().ok()?.octets(), bits)
}

/// Octets may be missing at the end. A `cidr` without a mask gets that of its class, or one that covers its octets.
fn parse_v4(address: &str, mask: Option<&str>, is_cidr: bool) -> Option<Network> {
    let address = address.strip_suffix('.').filter(|_| !is_cidr).unwrap_or(address);
    let (mut octets, mut given) = ([0; 4], 0_u8);
    for part in address.split('.') {
        *octets.get_mut(usize::from(given))? = decimal(part)?;
        given += 1;
    }
    let bits = match (mask, octets[0]) {
        (Some(mask), _) => decimal(mask)?,
        _ if !is_cidr => 32,
        (_, 224) if given == 1 => 4,
        (_, 240..) => 32,
        (_, 192..224) => given.max(3) * 8,
        (_, 128..192) => given.max(2) * 8,
        _ => given * 8,
    };
    Network::new(&octets, bits).filter(|_| is_cidr || bits / 8 <= given)
}

/// Unlike the standard library, PostgreSQL still writes IPv4-compatible addresses with dots.
struct Address(IpAddr);

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            IpAddr::V6(address) if matches!(address.segments(), [0, 0, 0, 0, 0, 0, 1..=u16::MAX, _]) => {
                write!(f, "::{}", Ipv4Addr::from_bits(address.to_bits() as u32))
            }
            address => address.fmt(f),
        }
    }
}
