//! Translates PostgreSQL's regular expressions into the syntax of `regex_automata`. Classes and cases are those of ASCII.

use sql_types::{Error, Result, bail, error};

const MAX_BYTES: usize = 32 << 10;
const MAX_DEPTH: usize = 50;
/// The state of a search grows with the product of the groups and the size of the pattern.
const MAX_GROUPS: usize = 64;

const CLASSES: [&str; 14] = [
    "alnum", "alpha", "ascii", "blank", "cntrl", "digit", "graph", "lower", "print", "punct", "space",
    "upper", "word", "xdigit",
];

#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Flags {
    pub(super) ignore_case: bool,
    /// Whether `.` and negated brackets exclude the newline.
    pub(super) stop_at_newline: bool,
    /// Whether `^` and `$` match at each line.
    pub(super) anchor_lines: bool,
    /// Whether white space and comments are ignored.
    pub(super) expanded: bool,
    /// Whether the pattern is a plain string.
    pub(super) literal: bool,
}

impl Flags {
    /// Applies an option, and returns whether there is one with this letter.
    pub(super) fn set(&mut self, letter: char) -> Result<bool> {
        match letter {
            'c' | 'i' => self.ignore_case = letter == 'i',
            't' | 'x' => self.expanded = letter == 'x',
            'm' | 'n' | 'p' | 's' | 'w' => {
                self.stop_at_newline = matches!(letter, 'm' | 'n' | 'p');
                self.anchor_lines = matches!(letter, 'm' | 'n' | 'w');
            }
            'q' => self.literal = true,
            'b' | 'e' => {
                return Err(Error::unsupported(format!("the regular expression option \"{letter}\"")));
            }
            _ => return Ok(false),
        }
        Ok(true)
    }
}

#[derive(Default)]
pub(super) struct Translation {
    pub(super) forward: String,
    /// The same, but with alternatives in the opposite order, and with lazy quantifiers.
    pub(super) backward: String,
    /// The number of capturing groups. They are named `g1`, `g2` and so on.
    pub(super) groups: usize,
    /// Whether there is a greedy quantifier.
    pub(super) greedy: bool,
    /// Whether there is a lazy quantifier.
    pub(super) lazy: bool,
    /// Whether there are alternatives, or a group with a quantifier.
    pub(super) branches: bool,
    /// Whether a repeated group contains a capturing one, which PostgreSQL forgets at each repetition.
    pub(super) repeats_inner_group: bool,
}

pub(super) fn translate(source: &str, mut flags: Flags) -> Result<Translation> {
    if source.len() > MAX_BYTES {
        bail!(STATEMENT_TOO_COMPLEX, "a regular expression may have {MAX_BYTES} bytes");
    }
    let mut rest = source;
    if !flags.literal {
        flags.literal = rest.starts_with("***=");
        rest = rest.strip_prefix("***=").or(rest.strip_prefix("***:")).unwrap_or(rest);
    }
    if let Some(options) =
        rest.strip_prefix("(?").filter(|text| !flags.literal && text.starts_with(char::is_alphabetic))
    {
        let letters;
        (letters, rest) = options.split_once(')').ok_or_else(|| invalid("invalid embedded option"))?;
        for letter in letters.chars() {
            flags.set(letter)?.then_some(()).ok_or_else(|| invalid("invalid embedded option"))?;
        }
    }
    let mut parser = Parser { rest, flags, found: Translation::default() };
    if flags.literal {
        return Ok(Translation {
            forward: rest.chars().map(|c| parser.character(c)).collect(),
            ..parser.found
        });
    }
    let [forward, backward] = parser.alternatives(0)?;
    if !parser.rest.is_empty() {
        return Err(invalid("parentheses () not balanced"));
    }
    Ok(Translation { forward, backward, ..parser.found })
}

fn invalid(reason: &str) -> Error {
    error!(INVALID_REGULAR_EXPRESSION, "invalid regular expression: {reason}")
}

fn unsupported(what: &str) -> Error {
    Error::unsupported(format!("{what} in a regular expression"))
}

/// A part of the translation: forward and backward.
type Piece = [String; 2];

/// What an escape or an item in brackets stands for.
enum Item {
    Character(char),
    /// A class, as it is written within brackets.
    Class(String),
}

struct Parser<'a> {
    rest: &'a str,
    flags: Flags,
    found: Translation,
}

impl Parser<'_> {
    fn eat(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    fn next(&mut self) -> Option<char> {
        let c = self.rest.chars().next()?;
        self.rest = &self.rest[c.len_utf8()..];
        Some(c)
    }

    fn skip_comments(&mut self) {
        loop {
            if self.flags.expanded {
                self.rest = self.rest.trim_ascii_start();
            }
            let end = match () {
                () if self.eat("(?#") => ')',
                () if self.flags.expanded && self.eat("#") => '\n',
                () => return,
            };
            self.rest = self.rest.split_once(end).map_or("", |(_, rest)| rest);
        }
    }

    fn alternatives(&mut self, depth: usize) -> Result<Piece> {
        let (mut forward, mut backward, mut branch) = (String::new(), Vec::new(), String::new());
        loop {
            self.skip_comments();
            if self.rest.is_empty() || self.rest.starts_with(')') {
                backward.push(branch);
                backward.reverse();
                return Ok([forward, backward.join("|")]);
            } else if self.eat("|") {
                self.found.branches = true;
                forward.push('|');
                backward.push(std::mem::take(&mut branch));
            } else {
                let piece = match self.constraint()? {
                    Some(constraint) => [constraint.to_owned(), constraint.to_owned()],
                    None => self.quantified(depth)?,
                };
                forward.push_str(&piece[0]);
                branch.push_str(&piece[1]);
            }
        }
    }

    fn constraint(&mut self) -> Result<Option<&'static str>> {
        if ["(?=", "(?!", "(?<=", "(?<!"].iter().any(|prefix| self.rest.starts_with(prefix)) {
            return Err(unsupported("lookahead or lookbehind"));
        }
        let constraints = [
            ("^", if self.flags.anchor_lines { "(?m:^)" } else { "^" }),
            ("$", if self.flags.anchor_lines { "(?m:$)" } else { "$" }),
            ("\\A", "^"),
            ("\\Z", "$"),
            ("\\y", "(?-u:\\b)"),
            ("\\Y", "(?-u:\\B)"),
            ("\\m", "(?-u:\\b{start})"),
            ("[[:<:]]", "(?-u:\\b{start})"),
            ("\\M", "(?-u:\\b{end})"),
            ("[[:>:]]", "(?-u:\\b{end})"),
        ];
        Ok(constraints.into_iter().find(|(source, _)| self.eat(source)).map(|(_, translated)| translated))
    }

    /// Reads an atom, and the quantifier that may follow it.
    fn quantified(&mut self, depth: usize) -> Result<Piece> {
        if self.quantifier()?.is_some() {
            return Err(invalid("quantifier operand invalid"));
        }
        let is_group = self.eat("(");
        let ([forward, backward], has_inner_group) = if is_group {
            self.group(depth)?
        } else {
            let atom = self.atom()?;
            ([atom.clone(), atom], false)
        };
        self.skip_comments();
        let Some((least, most, has_preference)) = self.quantifier()? else { return Ok([forward, backward]) };
        let is_lazy = self.eat("?");
        self.found.lazy |= has_preference && is_lazy;
        self.found.greedy |= has_preference && !is_lazy;
        self.found.branches |= is_group;
        self.found.repeats_inner_group |= has_inner_group && most != Some(1);
        let bounds = format!("{{{least},{}}}", most.map_or(String::new(), |most| most.to_string()));
        Ok([format!("{forward}{bounds}{}", if is_lazy { "?" } else { "" }), format!("{backward}{bounds}?")])
    }

    /// Reads what follows an opening parenthesis, and also returns whether it contains a capturing group.
    fn group(&mut self, depth: usize) -> Result<(Piece, bool)> {
        let open = if self.eat("?:") {
            "(?:".to_owned()
        } else {
            self.found.groups += 1;
            format!("(?<g{}>", self.found.groups)
        };
        let groups = self.found.groups;
        if depth == MAX_DEPTH || groups > MAX_GROUPS {
            bail!(STATEMENT_TOO_COMPLEX, "the regular expression is too complex");
        }
        let inner = self.alternatives(depth + 1)?;
        if !self.eat(")") {
            return Err(invalid("parentheses () not balanced"));
        }
        Ok((inner.map(|inner| format!("{open}{inner})")), self.found.groups > groups))
    }

    /// Returns the least and the most repetitions, and whether the quantifier prefers many or few, as `{m}` does not.
    fn quantifier(&mut self) -> Result<Option<(u8, Option<u8>, bool)>> {
        for (symbol, least, most) in [("*", 0, None), ("+", 1, None), ("?", 0, Some(1))] {
            if self.eat(symbol) {
                return Ok(Some((least, most, true)));
            }
        }
        let Some(bounds) =
            self.rest.strip_prefix('{').filter(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
        else {
            return Ok(None);
        };
        let (bounds, rest) = bounds.split_once('}').ok_or_else(|| invalid("braces {} not balanced"))?;
        self.rest = rest;
        let number = |text: &str| text.parse::<u8>().map_err(|_| invalid("invalid repetition count(s)"));
        match bounds.split_once(',') {
            None => Ok(Some((number(bounds)?, Some(number(bounds)?), false))),
            Some((least, "")) => Ok(Some((number(least)?, None, true))),
            Some((least, most)) if number(least)? <= number(most)? => {
                Ok(Some((number(least)?, Some(number(most)?), true)))
            }
            Some(_) => Err(invalid("invalid repetition count(s)")),
        }
    }

    /// Reads something that matches one character.
    fn atom(&mut self) -> Result<String> {
        if self.eat(".") {
            return Ok(if self.flags.stop_at_newline { "." } else { "(?s:.)" }.to_owned());
        }
        if self.eat("[") {
            return self.brackets();
        }
        Ok(match self.item()? {
            Item::Character(c) => self.character(c),
            Item::Class(class) => format!("[{class}]"),
        })
    }

    fn character(&self, c: char) -> String {
        format!("[{}]", self.range(c, c))
    }

    /// Returns a range as it is written within brackets, with the other case of its letters if that is ignored.
    fn range(&self, first: char, last: char) -> String {
        let mut out = format!("\\x{{{:x}}}-\\x{{{:x}}}", u32::from(first), u32::from(last));
        if self.flags.ignore_case {
            let letters = (first..=last.min('z')).filter(char::is_ascii_alphabetic);
            out.extend(letters.flat_map(|c| [c.to_ascii_lowercase(), c.to_ascii_uppercase()]));
        }
        out
    }

    fn brackets(&mut self) -> Result<String> {
        let (negated, mut items) = (self.eat("^"), String::new());
        while items.is_empty() || !self.eat("]") {
            let is_range = |parser: &mut Self| !parser.rest.starts_with("-]") && parser.eat("-");
            if !items.is_empty() && is_range(self) {
                return Err(invalid("invalid character range"));
            }
            items += &match self.bracket_item()? {
                Item::Class(class) => class,
                Item::Character(first) if is_range(self) => match self.bracket_item()? {
                    Item::Character(last) if first <= last => self.range(first, last),
                    _ => return Err(invalid("invalid character range")),
                },
                Item::Character(c) => self.range(c, c),
            };
        }
        Ok(match (negated, self.flags.stop_at_newline) {
            (false, _) => format!("[{items}]"),
            (true, false) => format!("[^{items}]"),
            (true, true) => format!("[^{items}\\n]"),
        })
    }

    fn bracket_item(&mut self) -> Result<Item> {
        if self.eat("[.") || self.eat("[=") {
            return Err(unsupported("a collating element"));
        }
        if !self.eat("[:") {
            return self.item();
        }
        let (name, rest) = self.rest.split_once(":]").ok_or_else(|| invalid("brackets [] not balanced"))?;
        self.rest = rest;
        match name {
            "lower" | "upper" if self.flags.ignore_case => Ok(Item::Class("[:alpha:]".to_owned())),
            "cntrl" => Ok(Item::Class("[:cntrl:]\\x{80}-\\x{9f}".to_owned())),
            _ if CLASSES.contains(&name) => Ok(Item::Class(format!("[:{name}:]"))),
            _ => Err(invalid("invalid character class")),
        }
    }

    /// Reads a character or an escape.
    fn item(&mut self) -> Result<Item> {
        let bad_escape = || invalid("invalid escape \\ sequence");
        if !self.eat("\\") {
            return self.next().map(Item::Character).ok_or_else(|| invalid("brackets [] not balanced"));
        }
        let c = self.next().ok_or_else(bad_escape)?;
        let class =
            |name| Ok(Item::Class(format!("[:{}{name}:]", if c.is_ascii_uppercase() { "^" } else { "" })));
        Ok(Item::Character(match c {
            'd' | 'D' => return class("digit"),
            's' | 'S' => return class("space"),
            'w' | 'W' => return class("word"),
            'a' => '\u{7}',
            'b' => '\u{8}',
            'B' => '\\',
            'e' => '\u{1b}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\u{b}',
            'c' => char::from(self.next().ok_or_else(bad_escape)? as u8 & 0x1f),
            'u' => self.code(16, 4, 4)?,
            'U' => self.code(16, 8, 8)?,
            'x' => self.code(16, 1, 255)?,
            '0' => self.code(8, 0, 2)?,
            '1'..='9' => return Err(unsupported("a back reference")),
            _ if c.is_ascii_alphabetic() => return Err(bad_escape()),
            _ => c,
        }))
    }

    /// Reads the digits of the code of a character.
    fn code(&mut self, radix: u32, least: usize, most: usize) -> Result<char> {
        let digits;
        (digits, self.rest) =
            self.rest.split_at(self.rest.chars().take(most).take_while(|c| c.is_digit(radix)).count());
        let code = u32::from_str_radix(&format!("0{digits}"), radix).ok().filter(|_| digits.len() >= least);
        char::from_u32(code.ok_or_else(|| invalid("invalid escape \\ sequence"))?)
            .ok_or_else(|| unsupported("a code that is not a character"))
    }
}
