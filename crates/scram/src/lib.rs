//! The server's side of SCRAM-SHA-256 (RFC 7677), with and without channel binding. The caller supplies all random numbers.

mod saslprep;

use std::fmt::{self, Display, Formatter};
use std::num::NonZeroU32;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use ring::{digest, hmac, pbkdf2};
use subtle::ConstantTimeEq;

/// The name of the mechanism without channel binding.
const MECHANISM: &str = "SCRAM-SHA-256";
/// The name of the one with it.
const BOUND_MECHANISM: &str = "SCRAM-SHA-256-PLUS";
/// As many as PostgreSQL takes.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(4096).unwrap();
const SALT_BYTES: usize = 16;

type Key = [u8; 32];

fn sign(key: &[u8], message: &[u8]) -> Key {
    let mut tag = Key::default();
    tag.copy_from_slice(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), message).as_ref());
    tag
}

fn hash(key: &Key) -> Key {
    let mut hash = Key::default();
    hash.copy_from_slice(digest::digest(&digest::SHA256, key).as_ref());
    hash
}

fn decode_key(text: &str) -> Option<Key> {
    BASE64.decode(text).ok()?.try_into().ok()
}

/// What a server keeps in place of a password. Its text is that in PostgreSQL's `pg_authid`.
pub struct Verifier {
    iterations: NonZeroU32,
    salt: Vec<u8>,
    stored_key: Key,
    server_key: Key,
}

impl Verifier {
    /// Returns the verifier of a password.
    #[must_use]
    pub fn new(password: &str, salt: [u8; SALT_BYTES]) -> Self {
        let (password, mut salted) = (saslprep::prepare(password), Key::default());
        pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, ITERATIONS, &salt, password.as_bytes(), &mut salted);
        let (stored_key, server_key) = (hash(&sign(&salted, b"Client Key")), sign(&salted, b"Server Key"));
        Self { iterations: ITERATIONS, salt: salt.into(), stored_key, server_key }
    }

    /// Returns one that no password fits. With it, a user that does not exist looks like any other.
    #[must_use]
    pub fn impossible(user: &str, secret: &[u8]) -> Self {
        let salt = sign(secret, user.as_bytes())[..SALT_BYTES].into();
        Self { iterations: ITERATIONS, salt, stored_key: Key::default(), server_key: Key::default() }
    }

    /// Returns whether [`Verifier::new`] has made it of this password.
    #[must_use]
    pub fn is_of(&self, password: &str) -> bool {
        self.salt[..].try_into().is_ok_and(|salt| Self::new(password, salt).stored_key == self.stored_key)
    }

    /// Reads the text of a verifier.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (derivation, keys) = text.strip_prefix(MECHANISM)?.strip_prefix('$')?.split_once('$')?;
        let ((iterations, salt), (stored_key, server_key)) =
            (derivation.split_once(':')?, keys.split_once(':')?);
        Some(Self {
            iterations: iterations.parse().ok()?,
            salt: BASE64.decode(salt).ok()?,
            stored_key: decode_key(stored_key)?,
            server_key: decode_key(server_key)?,
        })
    }
}

impl Display for Verifier {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        let [salt, stored_key, server_key] =
            [&self.salt[..], &self.stored_key, &self.server_key].map(|bytes| BASE64.encode(bytes));
        write!(formatter, "{MECHANISM}${}:{salt}${stored_key}:{server_key}", self.iterations)
    }
}

/// Why an exchange has failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Refusal {
    /// A message is not one of SCRAM, or asks for something that was not offered.
    Malformed,
    /// The client could bind the channel, but has not seen that the server offers that.
    Downgraded,
    /// The client has seen another certificate than that of the server.
    OtherChannel,
    /// The client does not know the password.
    WrongPassword,
}

/// What a server offers on one connection.
#[derive(Clone, Copy)]
pub struct Offer<'a> {
    /// The hash of the server's certificate for `tls-server-end-point` (RFC 5929), if the channel can be bound.
    pub end_point: Option<&'a [u8]>,
}

impl Offer<'_> {
    /// Returns the names of the mechanisms, the better one first.
    #[must_use]
    pub fn mechanisms(self) -> &'static [&'static str] {
        if self.end_point.is_some() { &[BOUND_MECHANISM, MECHANISM] } else { &[MECHANISM] }
    }

    /// Returns the data that binds the channel, for the mechanism and the flag that a client has chosen.
    fn binding(&self, mechanism: &str, flag: &str) -> Result<&[u8], Refusal> {
        match (mechanism, flag, self.end_point) {
            (BOUND_MECHANISM, "p=tls-server-end-point", Some(hash)) => Ok(hash),
            // With `y`, the client could bind the channel, and believes that the server cannot.
            (MECHANISM, "y", Some(_)) => Err(Refusal::Downgraded),
            (MECHANISM, "n" | "y", _) => Ok(&[]),
            _ => Err(Refusal::Malformed),
        }
    }
}

/// An exchange that waits for the client's proof.
pub struct Exchange {
    verifier: Verifier,
    /// The first two messages, which both sides sign.
    transcript: String,
    /// The attributes `c` and `r` that the client's last message has to begin with.
    channel: String,
    nonce: String,
    is_bound: bool,
}

impl Exchange {
    /// Takes the mechanism that the client has chosen and its first message, and returns the answer. The `nonce` must be
    /// random, printable and without commas.
    ///
    /// # Errors
    /// The message is malformed, or does not fit the offer.
    pub fn begin(
        verifier: Verifier,
        offer: Offer<'_>,
        mechanism: &str,
        message: &str,
        nonce: &str,
    ) -> Result<(Self, String), Refusal> {
        let (flag, bare) = message.split_once(",,").ok_or(Refusal::Malformed)?;
        let binding = offer.binding(mechanism, flag)?;
        // The name of the user is that in the first message of the connection.
        let mut attributes = bare.split(',');
        let of_client = attributes
            .next()
            .filter(|name| name.starts_with("n="))
            .and_then(|_| attributes.next()?.strip_prefix("r="));
        let nonce = [of_client.ok_or(Refusal::Malformed)?, nonce].concat();
        let answer = format!("r={nonce},s={},i={}", BASE64.encode(&verifier.salt), verifier.iterations);
        let channel = BASE64.encode([flag.as_bytes(), b",,", binding].concat());
        let transcript = format!("{bare},{answer}");
        Ok((Self { verifier, transcript, channel, nonce, is_bound: !binding.is_empty() }, answer))
    }

    /// Checks the client's proof, and returns that of the server.
    ///
    /// # Errors
    /// The message is malformed or is for another channel, or the password is wrong.
    pub fn finish(self, message: &str) -> Result<String, Refusal> {
        let (signed, proof) = message.rsplit_once(",p=").ok_or(Refusal::Malformed)?;
        let mut attributes = signed.split(',');
        let [channel, nonce] = ["c=", "r="].map(|name| attributes.next()?.strip_prefix(name));
        if nonce != Some(self.nonce.as_str()) {
            return Err(Refusal::Malformed);
        }
        if channel != Some(self.channel.as_str()) {
            return Err(if self.is_bound { Refusal::OtherChannel } else { Refusal::Malformed });
        }
        let (mut client_key, transcript) =
            (decode_key(proof).ok_or(Refusal::Malformed)?, format!("{},{signed}", self.transcript));
        let Verifier { stored_key, server_key, .. } = self.verifier;
        client_key
            .iter_mut()
            .zip(sign(&stored_key, transcript.as_bytes()))
            .for_each(|(byte, mask)| *byte ^= mask);
        if !bool::from(hash(&client_key).ct_eq(&stored_key)) {
            return Err(Refusal::WrongPassword);
        }
        Ok(format!("v={}", BASE64.encode(sign(&server_key, transcript.as_bytes()))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // The example in section 3 of RFC 7677.
    const FIRST: &str = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
    const NONCE: &str = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    const LAST: &str = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";

    fn verifier(password: &str) -> Verifier {
        let salt = BASE64.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap().try_into().unwrap();
        Verifier::parse(&Verifier::new(password, salt).to_string()).unwrap()
    }

    fn run(verifier: Verifier, first: &str, nonce: &str, last: &str) -> Result<String, Refusal> {
        Exchange::begin(verifier, Offer { end_point: None }, MECHANISM, first, nonce)?.0.finish(last)
    }

    #[test]
    fn only_the_right_password_passes() {
        let proof = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";
        assert_eq!(run(verifier("pencil"), FIRST, NONCE, LAST).as_deref(), Ok(proof));
        assert_eq!(
            run(verifier("pen\u{ad}cil"), FIRST, NONCE, LAST).as_deref(),
            Ok(proof),
            "it is normalized"
        );
        assert_eq!(run(verifier("Pencil"), FIRST, NONCE, LAST), Err(Refusal::WrongPassword));
        assert_eq!(
            run(Verifier::impossible("user", b"secret"), FIRST, NONCE, LAST),
            Err(Refusal::WrongPassword)
        );
    }

    #[test]
    fn a_bound_channel_cannot_be_replaced_or_talked_away() {
        let begin = |mechanism, flag: &str| {
            let (offer, first) = (Offer { end_point: Some(b"ours") }, FIRST.replacen('n', flag, 1));
            Exchange::begin(verifier("pencil"), offer, mechanism, &first, NONCE).map(|(exchange, _)| exchange)
        };
        assert!(begin(MECHANISM, "n").unwrap().finish(LAST).is_ok());
        for (mechanism, flag, refusal) in [
            (MECHANISM, "y", Refusal::Downgraded),
            (MECHANISM, "p=tls-server-end-point", Refusal::Malformed),
            (BOUND_MECHANISM, "n", Refusal::Malformed),
            (BOUND_MECHANISM, "y", Refusal::Malformed),
            (BOUND_MECHANISM, "p=tls-unique", Refusal::Malformed),
            ("PLAIN", "n", Refusal::Malformed),
        ] {
            assert_eq!(begin(mechanism, flag).err(), Some(refusal), "{mechanism} {flag}");
        }
        // The proof covers the channel, so that of an unbound exchange does not fit the right channel either.
        for (hash, refusal) in [("theirs", Refusal::OtherChannel), ("ours", Refusal::WrongPassword)] {
            let last = LAST.replace("biws", &BASE64.encode(format!("p=tls-server-end-point,,{hash}")));
            assert_eq!(begin(BOUND_MECHANISM, "p=tls-server-end-point").unwrap().finish(&last), Err(refusal));
        }
    }

    #[test]
    fn a_proof_fits_only_its_exchange() {
        assert_eq!(run(verifier("pencil"), FIRST, "other", LAST), Err(Refusal::Malformed));
        for first in [
            "",
            "n,,",
            "é,,",
            "n,,m=x,n=,r=a",
            "p=tls-server-end-point,,n=,r=a",
            &FIRST.replacen('n', "y", 1),
        ] {
            assert_eq!(run(verifier("pencil"), first, NONCE, LAST), Err(Refusal::Malformed), "{first}");
        }
        let verifier = verifier("pencil").to_string();
        for end in 0..LAST.len() {
            assert!(run(Verifier::parse(&verifier).unwrap(), FIRST, NONCE, &LAST[..end]).is_err(), "{end}");
        }
    }
}
