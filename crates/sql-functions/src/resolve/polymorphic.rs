//! Finds the types that `anyelement`, `anycompatible` and their relatives stand for in a call.

use sql_types::{Names, Result, Scalar, Type, bail, error};

use super::common;
use super::signature::{Parameter, Signature};
use crate::Slot;

/// What the arguments say about the polymorphic types. Unknown arguments say nothing.
#[derive(Default)]
pub(super) struct Binding {
    element: Option<Type>,
    /// It does not follow from `element`, because it may be a vector.
    array: Option<Type>,
    compatible: Option<Type>,
}

impl Binding {
    /// Returns `None` if the arguments contradict each other or their parameters.
    pub fn of(signature: &Signature, arguments: &[Type]) -> Option<Self> {
        let (mut binding, mut compatible) = (Self::default(), Vec::new());
        let mut needs_enum = false;
        for (parameter, argument) in signature.parameters().zip(arguments) {
            let (Parameter::Slot(slot), argument) = (parameter, argument.base()) else { continue };
            needs_enum |= slot == Slot::AnyEnum;
            match slot {
                _ if argument == Type::UNKNOWN => {}
                Slot::Is(_) | Slot::Any => {}
                Slot::AnyNonArray if argument.element().is_some() => return None,
                Slot::AnyElement | Slot::AnyNonArray | Slot::AnyEnum => {
                    agree(&mut binding.element, argument)?
                }
                Slot::AnyArray => {
                    agree(&mut binding.array, argument)?;
                    agree(&mut binding.element, argument.element()?)?;
                }
                Slot::AnyCompatible => compatible.push(argument),
                Slot::AnyCompatibleArray => compatible.push(argument.element()?),
            }
        }
        if !compatible.is_empty() {
            binding.compatible = Some(common::find(&compatible).ok()?);
        }
        let is_enum = matches!(binding.element, Some(Type { scalar: Scalar::Enum(_), is_array: false, .. }));
        (is_enum || !needs_enum).then_some(binding)
    }

    /// Returns the type of a parameter or of the result. `own` is what `"any"` stands for.
    pub fn resolve(&self, slot: Slot, own: Type, names: &dyn Names) -> Result<Type> {
        let element = || {
            self.element.ok_or_else(|| {
                error!(
                    DATATYPE_MISMATCH,
                    "could not determine polymorphic type because input has type unknown"
                )
            })
        };
        let compatible = self.compatible.unwrap_or(Type::TEXT);
        match slot {
            Slot::Is(ty) => Ok(ty),
            Slot::Any => Ok(own),
            Slot::AnyElement | Slot::AnyNonArray | Slot::AnyEnum => element(),
            Slot::AnyArray => self.array.map_or_else(|| array_of(element()?, names), Ok),
            Slot::AnyCompatible => Ok(compatible),
            Slot::AnyCompatibleArray => array_of(compatible, names),
        }
    }
}

fn agree(known: &mut Option<Type>, ty: Type) -> Option<()> {
    (*known.get_or_insert(ty) == ty).then_some(())
}

fn array_of(element: Type, names: &dyn Names) -> Result<Type> {
    if element.is_array || element == Type::VOID {
        bail!(UNDEFINED_OBJECT, "could not find array type for data type {}", element.describe(names));
    }
    Ok(element.array())
}
