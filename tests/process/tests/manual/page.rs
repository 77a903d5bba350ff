//! Finds the anchors, links and inline code of a Markdown page.

use std::collections::BTreeSet;

use pulldown_cmark::{Event, LinkType, Options, Parser, Tag, TagEnd};

#[derive(Default)]
pub struct Page {
    pub anchors: BTreeSet<String>,
    /// The targets of links and images within the repository, with their lines.
    pub links: Vec<(usize, String)>,
    /// What stands in backticks, with its line.
    pub code: Vec<(usize, String)>,
}

impl Page {
    pub fn parse(markdown: &str) -> Self {
        let mut page = Self::default();
        let mut heading = String::new();
        for (event, span) in Parser::new_ext(markdown, Options::ENABLE_TABLES).into_offset_iter() {
            let line = || markdown[..span.start].matches('\n').count() + 1;
            match event {
                Event::Start(Tag::Heading { .. }) => heading.clear(),
                Event::End(TagEnd::Heading(_)) => page.add_anchor(&heading),
                Event::Text(text) => heading.push_str(&text),
                Event::Code(code) => {
                    heading.push_str(&code);
                    page.code.push((line(), code.into_string()));
                }
                Event::Start(
                    Tag::Link { link_type, dest_url, .. } | Tag::Image { link_type, dest_url, .. },
                ) if link_type != LinkType::Email && !dest_url.contains(':') => {
                    page.links.push((line(), dest_url.into_string()));
                }
                _ => {}
            }
        }
        page
    }

    /// Adds the anchor that GitHub gives a heading. Repeated headings are numbered.
    fn add_anchor(&mut self, heading: &str) {
        let mut name = heading.to_lowercase().replace(' ', "-");
        name.retain(|c| c.is_alphanumeric() || "-_".contains(c));
        let (mut anchor, mut repeats) = (name.clone(), 0);
        while !self.anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{name}-{repeats}");
        }
    }
}
