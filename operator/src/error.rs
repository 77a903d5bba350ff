//! Errors of passes over a cluster. All of them are retried.

use std::time::Duration;

use operator_plan::Failure;

use crate::admin::AdminError;
use crate::lease::NotHeld;

/// Why a pass over a cluster ended early.
#[derive(thiserror::Error, Debug)]
pub enum Error {
    /// This process does not hold the lease.
    #[error(transparent)]
    NotLeading(#[from] NotHeld),
    /// The API server refused the request or cannot be reached.
    #[error("{call}: {}", reason(.source))]
    Api {
        /// The request.
        call: &'static str,
        /// The error of the client.
        source: Box<kube::Error>,
    },
    /// The API server did not answer in time.
    #[error("{call}: no response from the API server within {} s; the operator will retry", .after.as_secs())]
    Timeout {
        /// The request.
        call: &'static str,
        /// The timeout.
        after: Duration,
    },
    /// The plan is based on something that has changed since, so a new plan is needed.
    #[error("{what} has changed in the meantime; the operator will look at it again")]
    Outdated {
        /// The object.
        what: String,
    },
    /// A name that the operator needs is taken by an object that it did not create.
    #[error("{what} exists and does not belong to this cluster: delete or rename it")]
    NameTaken {
        /// The object.
        what: String,
    },
    /// Somebody else keeps changing an object back.
    #[error(
        "{what} is repeatedly changed by somebody else, so the operator now repairs it less often: the managedFields of \
         the object show who it is (kubectl get --show-managed-fields --output yaml)"
    )]
    Contested {
        /// The object.
        what: String,
    },
    /// The custom resource definition lacks fields of the status, so the API server rejects the whole status.
    #[error(
        "the custom resource definition kvclusters.kvcluster.dev is older than this operator and lacks {missing}, so \
         the operator cannot work: upgrade it with the chart (crd.install=true), or apply the one of this version \
         (crds/kvcluster.dev_kvclusters.yaml)"
    )]
    OldCustomResource {
        /// The missing fields.
        missing: String,
    },
    /// A certificate cannot be made.
    #[error(transparent)]
    Certificate(#[from] tls::certificates::Error),
    /// The requested name does not fit into a certificate.
    #[error(
        "the annotation kvcluster.dev/administrator must be a name of 1 to 64 ASCII characters without spaces"
    )]
    AdministratorName,
    /// A node refused the call or cannot be reached.
    #[error(transparent)]
    Admin(#[from] AdminError),
}

/// Returns the error in a single line. The `Display` implementation of kube repeats itself.
fn reason(error: &kube::Error) -> String {
    match error {
        kube::Error::Api(status) => {
            let advice = match status.code {
                403 if status.message.contains("quota") => ": raise the quota of the namespace",
                403 if status.message.contains("resize") => {
                    ": replace the member to give it a larger volume, or allow its storage class to expand volumes and \
                     raise spec.storage.size a little more"
                }
                403 if status.message.contains("ownerRef") => {
                    ": the operator needs permission to delete it (rbac.deleteClaims in the values of the chart)"
                }
                403 => ": install the roles of this version's chart",
                _ => "",
            };
            format!("{} ({} {}){advice}", status.message, status.code, status.reason)
        }
        other => format!(
            "{other}; the operator will retry. Check that the API server is running and that this pod can reach it"
        ),
    }
}

/// Whether the request names the uid of an object that has been recreated since. The API server reports that as
/// invalid.
fn names_another(status: &kube::core::Status) -> bool {
    let mut causes = status.details.iter().flat_map(|details| &details.causes);
    status.is_invalid() && causes.any(|cause| cause.field == "metadata.uid")
}

impl Error {
    /// Wraps the error of a request to the API server.
    pub fn api(call: &'static str, source: kube::Error) -> Self {
        Self::Api { call, source: Box::new(source) }
    }

    /// Returns a one-word kind for metrics and events.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::NotLeading(_) => "NotLeading",
            Self::Api { source, .. } => match source.as_ref() {
                kube::Error::Api(status) if status.is_conflict() || names_another(status) => "Conflict",
                kube::Error::Api(status) if status.is_forbidden() => "Forbidden",
                kube::Error::Api(status) if status.is_invalid() => "Invalid",
                kube::Error::Api(status) if status.is_not_found() => "NotFound",
                kube::Error::Api(_) => "ApiRefused",
                _ => "ApiUnreachable",
            },
            Self::Timeout { .. } => "ApiTimeout",
            Self::Outdated { .. } => "Outdated",
            Self::NameTaken { .. } => "NameTaken",
            Self::Contested { .. } => "Contested",
            Self::OldCustomResource { .. } => "OldCustomResource",
            Self::Certificate(_) | Self::AdministratorName => "Certificate",
            Self::Admin(error) => error.kind(),
        }
    }

    /// Whether the operator lacks the permission for the request.
    #[must_use]
    pub fn is_forbidden(&self) -> bool {
        self.kind() == "Forbidden"
    }

    /// Whether the operator lacks the permission to delete what an action deletes.
    fn forbids_deletion(&self) -> bool {
        matches!(self, Self::Api { call: "delete", .. }) && self.is_forbidden()
    }

    /// Whether the API server understood and rejected the request, so that retrying it unchanged is pointless.
    #[must_use]
    pub fn is_refusal(&self) -> bool {
        matches!(self.kind(), "Forbidden" | "Invalid")
    }

    /// Whether the refusal may last for long, so that other actions should come first.
    fn may_last(&self) -> bool {
        matches!(
            self.kind(),
            "Forbidden"
                | "Invalid"
                | "ApiRefused"
                | "NameTaken"
                | "Contested"
                | "RefusedByNode"
                | "MemberNeeded"
        )
    }

    /// Returns what later passes need to know about the error.
    #[must_use]
    pub fn failure(&self) -> Failure {
        if self.is_race() {
            Failure::Race
        } else if self.may_last() {
            Failure::Refused { why: self.to_string(), is_deletion: self.forbids_deletion() }
        } else {
            Failure::Other
        }
    }

    /// Whether nothing is wrong, and the plan was only based on outdated information.
    #[must_use]
    pub fn is_race(&self) -> bool {
        matches!(self.kind(), "Conflict" | "Outdated" | "Fenced" | "NotFound" | "NotNow" | "NotLeader")
    }
}

#[cfg(test)]
mod tests {
    use kube::core::Status;

    use super::*;

    #[test]
    fn an_answer_of_the_api_server_is_one_line_with_its_reason() {
        let status = Status::failure("it is another one", "Conflict").with_code(409).boxed();
        let error = Error::api("delete claim", kube::Error::Api(status));
        assert_eq!(error.to_string(), "delete claim: it is another one (409 Conflict)");
        assert_eq!((error.kind(), error.is_race()), ("Conflict", true));
    }

    #[test]
    fn a_missing_right_says_what_to_install() {
        let status = Status::failure("pods is forbidden", "Forbidden").with_code(403).boxed();
        let error = Error::api("delete pod", kube::Error::Api(status));
        assert!(error.to_string().ends_with("roles of this version's chart"), "{error}");
        let status = Status::failure("exceeded quota: x", "Forbidden").with_code(403).boxed();
        let error = Error::api("create claim", kube::Error::Api(status));
        assert!(error.to_string().ends_with("quota of the namespace"), "{error}");
        let why = "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize";
        let status = Status::failure(why, "Forbidden").with_code(403).boxed();
        let error = Error::api("enlarge claim", kube::Error::Api(status));
        assert!(error.to_string().contains("replace the member"), "{error}");
    }

    #[test]
    fn a_deletion_may_be_forbidden() {
        let forbidden = |call| {
            let status = Status::failure("no", "Forbidden").with_code(403).boxed();
            Error::api(call, kube::Error::Api(status)).forbids_deletion()
        };
        assert!(forbidden("delete") && !forbidden("apply Service"));
    }

    #[test]
    fn a_lost_lease_is_no_race() {
        let error = Error::from(NotHeld);
        assert_eq!((error.kind(), error.is_race()), ("NotLeading", false));
    }
}
