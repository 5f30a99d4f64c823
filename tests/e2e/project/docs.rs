//! The documentation: every link resolves, and its lists match the code.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use raftbank_tests::binaries::workspace;

/// Longest line of prose, in characters.
const LINE_CHARS_MAX: usize = 120;
/// A word of this length is a hash, a key or a signature, and cannot be wrapped.
const LITERAL_CHARS_MIN: usize = 60;

/// Collects the files below `dir` with one of these suffixes, except build output.
fn files(dir: &Path, suffixes: &[&str], found: &mut Vec<PathBuf>) -> Result<()> {
    for entry in fs::read_dir(dir).with_context(|| dir.display().to_string())? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if path.is_dir() && !["target", ".git", "node_modules"].contains(&name.as_str()) {
            files(&path, suffixes, found)?;
        } else if path.is_file() && suffixes.iter().any(|end| name.ends_with(end)) {
            found.push(path);
        }
    }
    Ok(())
}

fn pages() -> Result<Vec<PathBuf>> {
    let outside_docs = ["README.md", "CONTRIBUTING.md", "SECURITY.md", "packaging/README.md", "tests/README.md"];
    let mut pages = Vec::from(outside_docs.map(|name| workspace().join(name)));
    files(&workspace().join("docs"), &[".md"], &mut pages)?;
    files(&workspace().join("clients"), &[".md"], &mut pages)?;
    ensure!(pages.len() > 10, "the pages are somewhere else: {pages:?}");
    Ok(pages)
}

fn page(name: &str) -> Result<String> {
    fs::read_to_string(workspace().join("docs").join(name)).with_context(|| name.to_owned())
}

/// The lines of a page outside code blocks.
fn prose(text: &str) -> impl Iterator<Item = &str> {
    let mut fenced = false;
    text.lines().filter(move |line| {
        let fence = line.starts_with("```");
        fenced ^= fence;
        !fence && !fenced && !line.starts_with("    ")
    })
}

/// The anchors that GitHub derives from a page's headings.
fn anchors(text: &str) -> Vec<String> {
    let headings = prose(text).filter(|line| line.starts_with('#')).map(|line| line.trim_start_matches('#').trim());
    let letter = |c: char| match c {
        ' ' => Some('-'),
        c if c.is_alphanumeric() || c == '-' || c == '_' => Some(c),
        _ => None,
    };
    headings.map(|heading| heading.to_lowercase().chars().filter_map(letter).collect()).collect()
}

/// The targets of a line's links and images.
fn links(line: &str) -> impl Iterator<Item = &str> {
    line.split("](").skip(1).filter_map(|rest| rest.split_once(')')).map(|(target, _)| target)
}

#[test]
fn every_link_resolves() -> Result<()> {
    let mut wrong = Vec::new();
    let mut count = 0;
    for path in pages()? {
        let text = fs::read_to_string(&path)?;
        for target in prose(&text).flat_map(links).filter(|target| !target.starts_with("https://")) {
            count += 1;
            let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
            let linked = if file.is_empty() { path.clone() } else { path.with_file_name("").join(file) };
            let resolves = match anchor {
                "" => linked.exists(),
                anchor => fs::read_to_string(&linked).is_ok_and(|text| anchors(&text).iter().any(|one| one == anchor)),
            };
            if !resolves {
                wrong.push(format!("{}: {target}", path.display()));
            }
        }
    }
    ensure!(wrong.is_empty(), "broken links:\n{}", wrong.join("\n"));
    ensure!(count > 100, "only {count} links were found");
    Ok(())
}

/// The page and heading of each `(PAGE.md, Heading)` in a source file. A citation may span lines.
fn citations(source: &str) -> Vec<(String, String)> {
    let words = source.split_whitespace().filter(|word| !["\\", "///", "//", "#"].contains(word));
    let text = words.collect::<Vec<_>>().join(" ");
    let parenthesized = text.split('(').filter_map(|rest| rest.split_once(')')?.0.split_once(", "));
    parenthesized
        .filter(|(name, _)| name.ends_with(".md") && !name.contains([' ', '/']))
        .map(|(name, heading)| (name.to_owned(), heading.to_owned()))
        .collect()
}

#[test]
#[ignore = "slow"]
fn pages_cited_in_code_exist() -> Result<()> {
    let mut sources = Vec::new();
    let mut wrong = Vec::new();
    let mut count = 0;
    let mut cited = 0;
    let suffixes = [".rs", ".py", ".sh", ".toml", ".service", ".target", "justfile", "run", "build-deb"];
    files(&workspace(), &suffixes, &mut sources)?;
    for path in sources.iter().filter(|path| !path.ends_with("tests/e2e/project/docs.rs")) {
        let text = fs::read_to_string(path).with_context(|| path.display().to_string())?;
        let part = |c: char| c.is_ascii_alphanumeric() || "/._-".contains(c);
        for word in text.split(|c| !part(c)).map(|word| word.trim_matches('.')).filter(|word| word.ends_with(".md")) {
            // The package installs docs/ as /usr/share/doc/raftbank.
            if let Some((_, name)) = word.rsplit_once("docs/").or(word.rsplit_once("doc/raftbank/")) {
                count += 1;
                if !workspace().join("docs").join(name).exists() {
                    wrong.push(format!("{}: docs/{name}", path.display()));
                }
            }
        }
        for (name, heading) in citations(&text) {
            cited += 1;
            let text = page(&format!("guide/{name}")).or_else(|_| page(&format!("reference/{name}")));
            if !prose(&text.unwrap_or_default()).any(|line| line.ends_with(&format!("## {heading}"))) {
                wrong.push(format!("{}: ({name}, {heading})", path.display()));
            }
        }
    }
    ensure!(wrong.is_empty(), "cited but missing:\n{}", wrong.join("\n"));
    ensure!(count > 10 && cited > 5, "only {count} paths and {cited} citations were found");
    Ok(())
}

#[test]
fn every_alert_has_a_runbook_entry_and_a_test() -> Result<()> {
    let rules = fs::read_to_string(workspace().join("packaging/monitoring/raftbank.rules.yml"))?;
    let cases = fs::read_to_string(workspace().join("packaging/monitoring/raftbank.rules.test.yml"))?;
    let anchors = anchors(&page("guide/alerts.md")?);
    let alerts: Vec<_> = rules.split("- alert: ").skip(1).filter_map(|rule| rule.split_once('\n')).collect();
    ensure!(alerts.len() >= 13, "only {} alerts were found", alerts.len());
    for (name, rule) in &alerts {
        let anchor = name.to_lowercase();
        let resolves = rule.contains(&format!("runbook: docs/guide/alerts.md#{anchor}\n")) && anchors.contains(&anchor);
        ensure!(resolves, "{name} does not link to its section of docs/guide/alerts.md");
        let is_tested = cases.contains(&format!("alertname=\"{name}\""));
        ensure!(is_tested, "no case of raftbank.rules.test.yml raises {name}");
    }
    let documented = anchors.iter().filter(|anchor| anchor.starts_with("raftbank")).count();
    ensure!(
        documented == alerts.len(),
        "docs/guide/alerts.md describes {documented} alerts, and there are {}",
        alerts.len()
    );
    Ok(())
}

#[test]
fn lines_are_short_enough_to_read() -> Result<()> {
    let mut long = Vec::new();
    for path in pages()? {
        for (number, line) in fs::read_to_string(&path)?.lines().enumerate() {
            let literal = line.split(' ').any(|word| word.chars().count() >= LITERAL_CHARS_MIN);
            if !line.trim_start().starts_with('|') && !literal && line.chars().count() > LINE_CHARS_MAX {
                long.push(format!("{}:{}", path.display(), number + 1));
            }
        }
    }
    ensure!(long.is_empty(), "these lines have more than {LINE_CHARS_MAX} characters:\n{}", long.join("\n"));
    Ok(())
}

#[test]
fn tour_names_files_and_functions_that_exist() -> Result<()> {
    let text = page("internals/tour.md")?;
    let mut visited = BTreeSet::new();
    for row in text.lines().filter(|line| line.starts_with("| ") && line.as_bytes()[2].is_ascii_digit()) {
        let cells: Vec<_> = row.split(" | ").collect();
        let file = cells[1].trim_matches('`');
        let source = fs::read_to_string(workspace().join(file)).with_context(|| file.to_owned())?;
        for function in cells[2].split(", ").map(|name| name.trim_matches('`')) {
            let is_defined = ['(', '<'].iter().any(|next| source.contains(&format!("fn {function}{next}")));
            ensure!(is_defined, "{file} has no function {function}");
        }
        visited.insert(file);
    }
    ensure!(visited.len() == 22, "the tour promises 22 files, and visits {}", visited.len());
    for path in text.split('`').skip(1).step_by(2).filter(|code| code.contains('/')) {
        ensure!(workspace().join(path).exists(), "{path} does not exist");
    }
    Ok(())
}

#[test]
fn summary_lists_every_page() -> Result<()> {
    let summary = page("SUMMARY.md")?;
    let docs = workspace().join("docs");
    for path in pages()? {
        let Ok(name) = path.strip_prefix(&docs) else { continue };
        let is_index = name.parent() == Some(Path::new(""));
        ensure!(is_index || summary.contains(&format!("({})", name.display())), "SUMMARY.md lacks {}", name.display());
    }
    Ok(())
}
