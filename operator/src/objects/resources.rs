//! CPU and memory of the container of a member or a gateway.

use k8s_openapi::api::core::v1::ResourceRequirements;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

use super::quantity::thousandths;

const MEMORY: &str = "memory";
/// Default memory request and limit.
const DEFAULT_MEMORY: &str = "512Mi";
const DEFAULT_CPU: &str = "100m";
/// Minimum memory budget of kv-node, in bytes.
const LEAST_MEMORY: u128 = 192 << 20;

/// Returns the resources from the spec. Memory always has a bound, because a container without a limit sees the memory
/// of the whole machine.
pub(super) fn resources(wanted: Option<&ResourceRequirements>) -> ResourceRequirements {
    let mut resources = wanted.cloned().unwrap_or_default();
    let mut request = |name: &str, amount: &str| {
        resources.requests.get_or_insert_default().insert(name.into(), Quantity(amount.into()));
    };
    if wanted.is_none() {
        request("cpu", DEFAULT_CPU);
    }
    if memory(wanted).is_none() {
        request(MEMORY, DEFAULT_MEMORY);
        resources.limits.get_or_insert_default().insert(MEMORY.into(), Quantity(DEFAULT_MEMORY.into()));
    }
    resources
}

/// Returns the memory budget of a member in bytes if its container has a memory request but no limit.
pub(super) fn budget(wanted: Option<&ResourceRequirements>) -> Option<u128> {
    let Memory::Requested(memory) = memory(wanted)? else { return None };
    Some(bytes(memory))
}

/// Returns the memory limit of a container in bytes, or else its request.
pub(super) fn bound(wanted: Option<&ResourceRequirements>) -> u128 {
    match memory(wanted) {
        Some(Memory::Limited(memory) | Memory::Requested(memory)) => bytes(memory),
        None => bytes(&Quantity(DEFAULT_MEMORY.into())),
    }
}

fn bytes(memory: &Quantity) -> u128 {
    thousandths(memory).map_or(0, |value| value / 1_000).max(LEAST_MEMORY)
}

enum Memory<'a> {
    Limited(&'a Quantity),
    Requested(&'a Quantity),
}

/// Returns how the spec bounds the memory.
fn memory(wanted: Option<&ResourceRequirements>) -> Option<Memory<'_>> {
    let resources = wanted?;
    if let Some(limit) = resources.limits.as_ref().and_then(|limits| limits.get(MEMORY)) {
        return Some(Memory::Limited(limit));
    }
    resources.requests.as_ref()?.get(MEMORY).map(Memory::Requested)
}
