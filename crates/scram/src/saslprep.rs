//! SASLprep (RFC 4013) as PostgreSQL and libpq apply it to passwords.
//!
//! The RFC looks for prohibited characters after the normalization, and PostgreSQL before it. So a character that is
//! newer than Unicode 3.2, such as U+1F21A, keeps a password from being normalized at all.

use std::borrow::Cow;

use stringprep::tables;
use unicode_normalization::UnicodeNormalization;

/// Returns the normalized password, or the password as it is if SASLprep refuses it.
pub(crate) fn prepare(password: &str) -> Cow<'_, str> {
    let mapped = password
        .chars()
        .map(|letter| if tables::non_ascii_space_character(letter) { ' ' } else { letter })
        .filter(|letter| !tables::commonly_mapped_to_nothing(*letter));
    let mapped = String::from_iter(mapped);
    if mapped.is_empty() || mapped.contains(is_prohibited) || mixes_directions(&mapped) {
        return password.into();
    }
    mapped.nfkc().collect()
}

fn is_prohibited(letter: char) -> bool {
    [
        tables::ascii_control_character,
        tables::non_ascii_control_character,
        tables::private_use,
        tables::non_character_code_point,
        tables::inappropriate_for_plain_text,
        tables::inappropriate_for_canonical_representation,
        tables::change_display_properties_or_deprecated,
        tables::tagging_character,
        tables::unassigned_code_point,
    ]
    .iter()
    .any(|table| table(letter))
}

/// Returns whether a text breaks the rules for right-to-left text, in section 6 of RFC 3454.
fn mixes_directions(text: &str) -> bool {
    let is_enclosed = text.starts_with(tables::bidi_r_or_al) && text.ends_with(tables::bidi_r_or_al);
    text.contains(tables::bidi_r_or_al) && (!is_enclosed || text.contains(is_left_to_right))
}

/// Table D.2 of RFC 3454. The library has today's directions, and these characters have changed since Unicode 3.2.
fn is_left_to_right(letter: char) -> bool {
    match u32::from(letter) {
        0x17B4 | 0x17B5 | 0x1885 | 0x1886 | 0x1D6DB | 0x1D715 | 0x1D74F | 0x1D789 | 0x1D7C3 => true,
        0x1D6C1 | 0x1D6FB | 0x1D735 | 0x1D76F | 0x1D7A9 => true,
        0xCBF | 0xCC6 | 0x1734 | 0x2132 | 0x2800..=0x28FF | 0x302E | 0x302F => false,
        _ => tables::bidi_l(letter),
    }
}
