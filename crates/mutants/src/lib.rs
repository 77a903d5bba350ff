//! Mutants are known bugs that can be planted, one at a time, to check that the tests and the simulator catch them.
//!
//! A crate declares its mutants with [`mutants!`], and uses [`planting!`] to plant one of them in a thread. Both
//! macros must be called in a module named `mutant`. The crate also needs a feature named `mutant`: without it, the
//! binary has none of the bugs.

/// Declares the enum `Mutant`. Each variant is a bug, and its comment says what goes wrong.
#[macro_export]
macro_rules! mutants {
    ($($(#[$doc:meta])* $name:ident),* $(,)?) => {
        /// A known bug that can be planted.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum Mutant { $($(#[$doc])* $name,)* }

        impl Mutant {
            /// All known bugs.
            pub const ALL: &[Mutant] = &[$(Mutant::$name,)*];

            /// Returns the name of the bug on the command line.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self { $(Mutant::$name => stringify!($name),)* }
            }
        }
    };
}

/// Declares the type `Planted`, with which tests plant a `Mutant`, and the function `planted`, with which the crate
/// checks whether a bug is planted. Without the feature, no bug ever is.
#[macro_export]
macro_rules! planting {
    () => {
        #[cfg(feature = "mutant")]
        mod planted {
            use std::cell::Cell;

            use super::Mutant;

            thread_local! {
                static PLANTED: Cell<Option<Mutant>> = const { Cell::new(None) };
            }

            /// Plants a bug in the current thread until this value is dropped.
            #[derive(Debug)]
            pub struct Planted(Option<Mutant>);

            impl Planted {
                /// Plants a bug, or none.
                #[must_use]
                pub fn new(mutant: Option<Mutant>) -> Self {
                    Self(PLANTED.replace(mutant))
                }
            }

            impl Drop for Planted {
                fn drop(&mut self) {
                    PLANTED.set(self.0);
                }
            }

            pub(crate) fn planted(mutant: Mutant) -> bool {
                PLANTED.get() == Some(mutant)
            }
        }

        #[cfg(feature = "mutant")]
        pub use planted::Planted;
        #[cfg(feature = "mutant")]
        pub(crate) use planted::planted;

        /// Returns false, because bugs can only be planted with the feature `mutant`.
        #[cfg(not(feature = "mutant"))]
        pub(crate) const fn planted(_: Mutant) -> bool {
            false
        }
    };
}
