//! The templates of `to_char`, `to_date` and `to_timestamp`.

/// The keywords, each before those that are a prefix of it. All can also be written in lower case.
const KEYWORDS: [&str; 54] = [
    "A.D.", "A.M.", "AD", "AM", "B.C.", "BC", "CC", "DAY", "DDD", "DD", "DY", "D", "FF1", "FF2", "FF3",
    "FF4", "FF5", "FF6", "FX", "HH24", "HH12", "HH", "IDDD", "ID", "IW", "IYYY", "IYY", "IY", "I", "J", "MI",
    "MM", "MONTH", "MON", "MS", "OF", "P.M.", "PM", "Q", "RM", "SSSSS", "SSSS", "SS", "TZH", "TZM", "TZ",
    "US", "WW", "W", "Y,YYY", "YYYY", "YYY", "YY", "Y",
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Case {
    Upper,
    Lower,
    Title,
}

impl Case {
    /// Converts a word that has a capital letter at most at its start.
    pub(super) fn apply(self, word: &str) -> String {
        match self {
            Self::Upper => word.to_ascii_uppercase(),
            Self::Lower => word.to_ascii_lowercase(),
            Self::Title => word.to_owned(),
        }
    }
}

#[derive(Clone, Copy)]
pub(super) struct Keyword {
    /// The name, in upper case.
    pub(super) name: &'static str,
    pub(super) case: Case,
    /// Whether `FM` comes before it, which turns off padding.
    pub(super) unpadded: bool,
    /// Whether `TM` comes before it, which turns off the padding of names.
    pub(super) translated: bool,
    /// The case of the `TH` that follows it.
    pub(super) ordinal: Option<Case>,
}

#[derive(Clone, Copy)]
pub(super) enum Item {
    Keyword(Keyword),
    /// White space or punctuation outside quotes.
    Separator(char),
    Literal(char),
}

#[derive(Clone)]
pub(super) struct Template<'a> {
    rest: &'a str,
    in_quotes: bool,
}

impl<'a> Template<'a> {
    pub(super) fn new(template: &'a str) -> Self {
        Self { rest: template, in_quotes: false }
    }

    /// Skips a word if it comes next, and returns its case.
    fn eat(&mut self, word: &str) -> Option<Case> {
        let start = self.rest.get(..word.len()).filter(|start| start.eq_ignore_ascii_case(word))?;
        let case = match start {
            _ if start == word => Case::Upper,
            _ if start == word.to_ascii_lowercase() => Case::Lower,
            "Day" | "Dy" | "Month" | "Mon" => Case::Title,
            _ => return None,
        };
        self.rest = &self.rest[word.len()..];
        Some(case)
    }

    fn character(&mut self) -> Option<char> {
        let c = self.rest.chars().next()?;
        self.rest = &self.rest[c.len_utf8()..];
        Some(c)
    }

    fn keyword(&mut self) -> Option<Keyword> {
        let unpadded = self.eat("FM").is_some();
        let translated = !unpadded && self.eat("TM").is_some();
        let (name, case) = KEYWORDS.iter().find_map(|name| Some((*name, self.eat(name)?)))?;
        let ordinal = self.eat("TH");
        if ordinal.is_none() {
            self.rest = self.rest.strip_prefix("SP").unwrap_or(self.rest);
        }
        Some(Keyword { name, case, unpadded, translated, ordinal })
    }
}

impl Iterator for Template<'_> {
    type Item = Item;

    fn next(&mut self) -> Option<Item> {
        loop {
            if !self.in_quotes
                && let Some(keyword) = self.keyword()
            {
                return Some(Item::Keyword(keyword));
            }
            let c = match self.character()? {
                '"' => {
                    self.in_quotes = !self.in_quotes;
                    continue;
                }
                '\\' if self.in_quotes || self.rest.starts_with('"') => self.character().unwrap_or('\\'),
                c => c,
            };
            return Some(if !self.in_quotes && is_separator(c) {
                Item::Separator(c)
            } else {
                Item::Literal(c)
            });
        }
    }
}

pub(super) fn is_separator(c: char) -> bool {
    c.is_ascii_whitespace() || c.is_ascii_punctuation()
}
