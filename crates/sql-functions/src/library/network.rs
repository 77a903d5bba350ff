//! Functions and operators on `inet` and `cidr`.

use sql_types::network::Network;
use sql_types::{Result, Scalar, Type, Value, bail};

use super::slots::{BOOL, INT4, TEXT};
use crate::{Call, Function, Slot};

const INET: Slot = Slot::Is(Type::INET);
const CIDR: Slot = Slot::Is(Type::CIDR);

pub(super) const FUNCTIONS: &[Function] = &[
    Function::scalar(">>=", &[INET, INET], BOOL, |_, a| test(a, Network::contains)),
    Function::scalar("<<=", &[INET, INET], BOOL, |_, a| test(a, |a, b| b.contains(a))),
    Function::scalar(">>", &[INET, INET], BOOL, |_, a| test(a, |a, b| a.bits < b.bits && a.contains(b))),
    Function::scalar("<<", &[INET, INET], BOOL, |_, a| test(a, |a, b| b.bits < a.bits && b.contains(a))),
    Function::scalar("&&", &[INET, INET], BOOL, |_, a| test(a, |a, b| a.contains(b) || b.contains(a))),
    Function::scalar("host", &[INET], TEXT, |_, a| of(a, |it| Value::text(it.host().text(Scalar::Inet)))),
    Function::scalar("text", &[INET], TEXT, |_, a| of(a, |it| Value::text(it.text(Scalar::Cidr)))),
    Function::scalar("masklen", &[INET], INT4, |_, a| of(a, |it| Value::Int(it.bits.into()))),
    Function::scalar("family", &[INET], INT4, |_, a| {
        of(a, |it| Value::Int(if it.address.is_ipv4() { 4 } else { 6 }))
    }),
    Function::scalar("network", &[INET], CIDR, |_, a| of(a, |it| it.masked().value())),
    Function::scalar("broadcast", &[INET], INET, |_, a| of(a, |it| it.map(|own, hosts| own | hosts).value())),
    Function::scalar("netmask", &[INET], INET, |_, a| of(a, |it| it.map(|_, hosts| !hosts).host().value())),
    Function::scalar("hostmask", &[INET], INET, |_, a| of(a, |it| it.map(|_, hosts| hosts).host().value())),
    Function::scalar("set_masklen", &[INET, INT4], INET, set_masklen),
    Function::scalar("set_masklen", &[CIDR, INT4], CIDR, set_masklen),
];

fn of(arguments: &[Value], function: fn(Network) -> Value) -> Result<Value> {
    Network::of(&arguments[0]).map(function)
}

fn test(arguments: &[Value], test: fn(Network, Network) -> bool) -> Result<Value> {
    Ok(Value::Bool(test(Network::of(&arguments[0])?, Network::of(&arguments[1])?)))
}

fn set_masklen(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (old, length) = (Network::of(&arguments[0])?, arguments[1].as_int()?);
    let new = match u8::try_from(length) {
        Ok(bits) if bits <= old.width() => Network { bits, ..old },
        _ if length == -1 => old.host(),
        _ => bail!(INVALID_PARAMETER_VALUE, "invalid mask length: {length}"),
    };
    Ok(if call.result == Type::CIDR { new.masked() } else { new }.value())
}
