//! A fake API server that stores objects by path, with the features that a pass needs.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use kube::{Client, Config};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::net::TcpListener;

/// Returns the code, reason and message if a patch to a path is refused.
type Refusal = fn(&str, &Value) -> Option<(u16, &'static str, &'static str)>;

#[derive(Default)]
struct Held {
    objects: BTreeMap<String, Value>,
    version: u64,
    changes: Vec<String>,
    refusal: Option<Refusal>,
    /// A field of the status that the custom resource definition lacks.
    unknown_field: Option<&'static str>,
    unreadable: Option<&'static str>,
}

#[derive(Clone, Default)]
pub struct FakeApi(Arc<Mutex<Held>>);

impl FakeApi {
    /// Serves requests until the runtime ends.
    pub async fn serve(&self) -> Client {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let routes = Router::new().fallback(response).with_state(self.clone());
        tokio::spawn(async move { axum::serve(listener, routes).await });
        Client::try_from(Config::new(format!("http://{address}").parse().unwrap())).unwrap()
    }

    fn held(&self) -> MutexGuard<'_, Held> {
        self.0.lock().unwrap()
    }

    pub fn put(&self, path: &str, object: &impl Serialize) {
        let object = serde_json::to_value(object).unwrap();
        self.held().put(path, object);
    }

    pub fn get(&self, path: &str) -> Option<Value> {
        self.held().objects.get(path).cloned()
    }

    pub fn remove(&self, path: &str) {
        self.held().objects.remove(path);
    }

    /// Returns all objects of a collection.
    pub fn list<K: DeserializeOwned>(&self, path: &str) -> Vec<K> {
        self.held().list(path).into_iter().map(|object| serde_json::from_value(object).unwrap()).collect()
    }

    /// Returns the changes requested since the last call, including refused ones.
    pub fn changes(&self) -> Vec<String> {
        std::mem::take(&mut self.held().changes)
    }

    /// Refuses matching patches from now on.
    pub fn refuse(&self, refusal: Refusal) {
        self.held().refusal = Some(refusal);
    }

    /// Fails all reads of paths that contain this.
    pub fn hide(&self, part: Option<&'static str>) {
        self.held().unreadable = part;
    }

    /// Removes a field of the status from the custom resource definition.
    pub fn lack(&self, field: &'static str) {
        self.held().unknown_field = Some(field);
    }
}

impl Held {
    fn put(&mut self, path: &str, mut object: Value) -> Value {
        self.version += 1;
        object["metadata"]["resourceVersion"] = json!(self.version.to_string());
        self.objects.insert(path.to_owned(), object.clone());
        object
    }

    fn list(&self, path: &str) -> Vec<Value> {
        let objects = self
            .objects
            .iter()
            .filter(|(name, _)| name.strip_prefix(path).is_some_and(|rest| rest.starts_with('/')));
        objects.map(|(_, object)| object.clone()).collect()
    }

    fn patch(&mut self, path: &str, patch: &Value) -> Response {
        if let Some((code, reason, message)) = self.refusal.and_then(|refusal| refusal(path, patch)) {
            return refused(code, reason, message);
        }
        let mut object =
            self.objects.get(path).cloned().unwrap_or_else(|| json!({ "metadata": { "uid": path } }));
        let version = &patch["metadata"]["resourceVersion"];
        if !version.is_null() && *version != object["metadata"]["resourceVersion"] {
            return refused(409, "Conflict", "the resource version has changed");
        }
        let uid = &patch["metadata"]["uid"];
        if !uid.is_null() && *uid != object["metadata"]["uid"] {
            return another_uid();
        }
        if let Some(field) = self.unknown_field.filter(|field| !patch["status"][field].is_null()) {
            let why = format!(
                "failed to create typed patch object (shop/kv; kvcluster.dev/v1alpha1, Kind=KvCluster): \
                 .status.{field}: field not declared in schema"
            );
            return refused(500, "", &why);
        }
        // Applying the whole status removes the fields that it omits.
        if patch["status"]["phase"].is_string() || patch["kind"] == "KvBackupSchedule" {
            object["status"] = Value::Null;
        }
        // So does applying a StatefulSet, for the affinity, which only the operator sets.
        if let Some(affinity) =
            object.pointer_mut("/spec/template/spec/affinity").filter(|_| patch["kind"] == "StatefulSet")
        {
            *affinity = Value::Null;
        }
        merge(&mut object, patch);
        accepted(&self.put(path, object))
    }

    /// Creates or replaces an object.
    fn store(&mut self, path: &str, object: Value) -> Response {
        let version =
            self.objects.get(path).map_or(&Value::Null, |found| &found["metadata"]["resourceVersion"]);
        if *version != object["metadata"]["resourceVersion"] {
            return refused(409, "Conflict", "the resource version has changed");
        }
        accepted(&self.put(path, object))
    }

    fn delete(&mut self, path: &str, options: &Value) -> Response {
        let Some(object) = self.objects.get(path) else { return missing() };
        let mut preconditions = options["preconditions"].as_object().into_iter().flatten();
        if preconditions.any(|(name, wanted)| object["metadata"][name] != *wanted) {
            return refused(409, "Conflict", "the uid or resource version has changed");
        }
        let response = accepted(object);
        self.objects.remove(path);
        response
    }
}

async fn response(State(api): State<FakeApi>, method: Method, uri: Uri, body: Bytes) -> Response {
    let mut held = api.held();
    let path = uri.path().trim_end_matches("/status");
    if method != Method::GET {
        held.changes.push(format!("{method} {}", uri.path()));
    }
    let body = || serde_json::from_slice::<Value>(&body).unwrap();
    // The path is `/api/v1/namespaces/shop/pods/kv-m1-0` or `/apis/GROUP/VERSION/namespaces/...`.
    let is_collection = path == "/api/v1/nodes"
        || path.split_once("/namespaces/").is_some_and(|(_, rest)| rest.split('/').count() == 2);
    match method {
        Method::GET if held.unreadable.is_some_and(|part| path.contains(part)) => {
            refused(503, "ServiceUnavailable", "try again")
        }
        Method::GET if is_collection => accepted(&json!({ "metadata": {}, "items": held.list(path) })),
        Method::GET => held.objects.get(path).map_or_else(missing, accepted),
        Method::PATCH => held.patch(path, &body()),
        Method::POST if path.ends_with("/secrets") => {
            held.store(&format!("{path}/{}", body()["metadata"]["name"].as_str().unwrap()), body())
        }
        Method::PUT => held.store(path, body()),
        Method::POST => accepted(&body()),
        Method::DELETE => held.delete(path, &body()),
        _ => refused(405, "MethodNotAllowed", "no such method"),
    }
}

fn accepted(object: &Value) -> Response {
    ([(header::CONTENT_TYPE, "application/json")], object.to_string()).into_response()
}

fn missing() -> Response {
    refused(404, "NotFound", "not found")
}

/// The API server treats a patch with the uid of an earlier object as an attempt to change the uid.
fn another_uid() -> Response {
    let cause =
        json!({ "reason": "FieldValueInvalid", "message": "field is immutable", "field": "metadata.uid" });
    let status = json!({ "kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 422,
        "reason": "Invalid", "message": "metadata.uid: Invalid value: field is immutable",
        "details": { "causes": [cause] } });
    (StatusCode::UNPROCESSABLE_ENTITY, accepted(&status)).into_response()
}

fn refused(code: u16, reason: &str, message: &str) -> Response {
    let status = json!({ "kind": "Status", "apiVersion": "v1", "status": "Failure",
        "code": code, "reason": reason, "message": message });
    (StatusCode::from_u16(code).unwrap(), accepted(&status)).into_response()
}

/// Applies a JSON merge patch.
fn merge(object: &mut Value, patch: &Value) {
    let Some(fields) = patch.as_object() else {
        *object = patch.clone();
        return;
    };
    if !object.is_object() {
        *object = json!({});
    }
    for (name, field) in fields {
        if field.is_null() {
            object.as_object_mut().unwrap().remove(name);
        } else {
            merge(&mut object[name], field);
        }
    }
}
