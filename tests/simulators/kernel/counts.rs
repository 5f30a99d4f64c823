//! Event counters. A run in which a fault never occurred proves nothing about it.

use std::fmt::Debug;
use std::ops::AddAssign;

/// A simulator's event counters.
pub trait Counts: AddAssign + Copy + Debug + Default + PartialEq + Send {
    /// Every counter, with its label.
    fn all(&self) -> Vec<(&'static str, u64)>;

    /// The longest recovery after all faults had healed, in milliseconds.
    fn recovery_ms_max(&self) -> u64;

    /// The labels of the counters that are zero.
    fn missing(&self) -> Vec<&'static str> {
        self.all().into_iter().filter(|(_, count)| *count == 0).map(|(name, _)| name).collect()
    }
}

/// Defines a struct `Counts` from fields and their labels.
macro_rules! counts {
    ($($field:ident: $name:literal,)*) => {
        /// How often each kind of event occurred.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub struct Counts {
            $(#[doc = $name] pub $field: u64,)*
            /// The longest recovery after all faults had ended.
            pub recovery_ms_max: u64,
        }

        impl $crate::simulators::kernel::Counts for Counts {
            fn all(&self) -> Vec<(&'static str, u64)> {
                vec![$(($name, self.$field),)*]
            }

            fn recovery_ms_max(&self) -> u64 {
                self.recovery_ms_max
            }
        }

        impl std::ops::AddAssign for Counts {
            fn add_assign(&mut self, other: Self) {
                $(self.$field += other.$field;)*
                self.recovery_ms_max = self.recovery_ms_max.max(other.recovery_ms_max);
            }
        }
    };
}
pub(crate) use counts;
