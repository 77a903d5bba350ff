//! Callers and their names.

use std::fmt;
use std::sync::Arc;

pub(crate) const ANONYMOUS: &str = "anonymous";
pub(crate) const CERTIFICATE: &str = "certificate:";
pub(crate) const SERVICE_ACCOUNT: &str = "serviceaccount:";
const ADMINISTRATOR: &str = "administrator:";
const MEMBER: &str = "member:";
const OPERATOR: &str = "operator";
const LOCAL: &str = "local";

/// Who makes a call; cheap to clone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Caller {
    /// Has shown no credential.
    Anonymous,
    /// Has the rights that are granted to this subject, such as `certificate:CN=app`.
    Client(Arc<str>),
    /// Has an administrator's certificate with this name, and may do everything.
    Administrator(Arc<str>),
    /// The Kubernetes operator.
    Operator,
    /// The member with this node id.
    Member(u64),
    /// Uses the socket in the data folder, and may do everything, because it could also read the data there.
    Local,
}

impl Caller {
    /// Returns the client whose certificate has this name.
    #[must_use]
    pub fn certified(name: &str) -> Self {
        Self::Client(format!("{CERTIFICATE}{name}").into())
    }

    /// Returns the caller that is displayed as `name`.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Some(match name {
            ANONYMOUS => Self::Anonymous,
            OPERATOR => Self::Operator,
            LOCAL => Self::Local,
            _ if name.starts_with(CERTIFICATE) || name.starts_with(SERVICE_ACCOUNT) => {
                Self::Client(name.into())
            }
            _ => match name.strip_prefix(ADMINISTRATOR) {
                Some(name) => Self::Administrator(name.into()),
                None => Self::Member(name.strip_prefix(MEMBER)?.parse().ok()?),
            },
        })
    }

    /// Returns whether the caller needs no grants.
    #[must_use]
    pub fn may_do_everything(&self) -> bool {
        matches!(self, Self::Administrator(_) | Self::Local)
    }
}

impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Anonymous => f.write_str(ANONYMOUS),
            Self::Client(subject) => f.write_str(subject),
            Self::Administrator(name) => write!(f, "{ADMINISTRATOR}{name}"),
            Self::Operator => f.write_str(OPERATOR),
            Self::Member(node) => write!(f, "{MEMBER}{node}"),
            Self::Local => f.write_str(LOCAL),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_leads_back_to_its_caller() {
        let administrator = Caller::Administrator("CN=ann".into());
        let impostor = Caller::certified("administrator:CN=ann");
        for caller in
            [Caller::Anonymous, Caller::Local, Caller::Operator, Caller::Member(3), administrator, impostor]
        {
            assert_eq!(Caller::named(&caller.to_string()), Some(caller));
        }
        for wrong in ["", "app", "member:", "Local"] {
            assert_eq!(Caller::named(wrong), None);
        }
    }
}
