//! Reads keys and credentials as people save and paste them.

/// Returns a value without spaces and invisible characters around it, and without quotes. `kubectl` and `docker` keep
/// those when they read a file of variables.
pub(super) fn bare(value: &str) -> &str {
    let is_blank = |letter: char| letter.is_whitespace() || matches!(letter, '\u{feff}' | '\u{200b}');
    let value = value.trim_matches(is_blank);
    let quotes = [('"', '"'), ('\'', '\''), ('“', '”')].into_iter();
    let mut quoted = quotes.filter_map(|(open, close)| value.strip_prefix(open)?.strip_suffix(close));
    quoted.next().map_or(value, |inner| inner.trim_matches(is_blank))
}

/// Says what is wrong with the value of a variable, if it cannot be part of a request.
pub(super) fn flaw(name: &str, value: &str) -> Option<&'static str> {
    let is_url = name.contains("ENDPOINT") && !name.contains("_USE_") || name.ends_with("AUTHORITY_HOST");
    let is_sent = ["KEY_ID", "TOKEN", "REGION", "ACCOUNT_NAME"].iter().any(|end| name.ends_with(end));
    if (is_url || is_sent) && !value.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Some(
            "has a space, a line break or a character that is not ASCII within it: copy the value again",
        );
    }
    let has_scheme = reqwest::Url::parse(value).is_ok_and(|url| matches!(url.scheme(), "http" | "https"));
    (is_url && !has_scheme).then_some("is not a URL that begins with https:// or http://")
}
