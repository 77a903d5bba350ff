//! Canaries are known bugs that can be planted, one at a time, to check that the tests and the simulator catch them.
//!
//! A crate declares its canaries with [`canaries!`], and uses [`planting!`] to plant one of them in a thread. Both
//! macros must be called in a module named `canary`. The crate also needs a feature named `canary`: without it, the
//! binary has none of the bugs.

/// Declares the enum `Canary`. Each variant is a bug, and its comment says what goes wrong.
#[macro_export]
macro_rules! canaries {
    ($($(#[$doc:meta])* $name:ident),* $(,)?) => {
        /// A known bug that can be planted.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum Canary { $($(#[$doc])* $name,)* }

        impl Canary {
            /// All known bugs.
            pub const ALL: &[Canary] = &[$(Canary::$name,)*];

            /// Returns the name of the bug on the command line.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self { $(Canary::$name => stringify!($name),)* }
            }
        }
    };
}

/// Declares the type `Planted`, with which tests plant a `Canary`, and the function `planted`, with which the crate
/// checks whether a bug is planted. Without the feature, no bug ever is.
#[macro_export]
macro_rules! planting {
    () => {
        #[cfg(feature = "canary")]
        mod planted {
            use std::cell::Cell;

            use super::Canary;

            thread_local! {
                static PLANTED: Cell<Option<Canary>> = const { Cell::new(None) };
            }

            /// Plants a bug in the current thread until this value is dropped.
            #[derive(Debug)]
            pub struct Planted(Option<Canary>);

            impl Planted {
                /// Plants a bug, or none.
                #[must_use]
                pub fn new(canary: Option<Canary>) -> Self {
                    Self(PLANTED.replace(canary))
                }
            }

            impl Drop for Planted {
                fn drop(&mut self) {
                    PLANTED.set(self.0);
                }
            }

            pub(crate) fn planted(canary: Canary) -> bool {
                PLANTED.get() == Some(canary)
            }
        }

        #[cfg(feature = "canary")]
        pub use planted::Planted;
        #[cfg(feature = "canary")]
        pub(crate) use planted::planted;

        /// Returns false, because bugs can only be planted with the feature `canary`.
        #[cfg(not(feature = "canary"))]
        pub(crate) const fn planted(_: Canary) -> bool {
            false
        }
    };
}
