//! The fields of all forms, and the mistakes that appear beside them.

use axum::http::StatusCode;
use maud::{Markup, Render, html};

use super::error_page::{problem_alert, sentence};
use crate::problem::Problem;

/// A problem, with the name of the field that caused it. The name is empty if no field did.
pub struct Mistake {
    pub field: String,
    pub problem: Box<Problem>,
}

impl<E: Into<Problem>> From<E> for Mistake {
    fn from(error: E) -> Self {
        Self { field: String::new(), problem: Box::new(error.into()) }
    }
}

impl Mistake {
    /// A field's value is invalid.
    pub fn new(field: &str, why: impl Into<String>) -> Self {
        Self { field: field.to_owned(), ..Problem::usage("bad_argument", why).into() }
    }

    /// A form that was drawn with this mistake, under a banner if none of its fields shows it.
    pub fn with(&self, form: &Markup) -> Markup {
        // Users' text cannot contain this, because its quotes are escaped.
        html! { @if !form.0.contains("id=\"mistake\"") { (problem_alert(&self.problem)) } (form) }
    }
}

/// A section of a page, or else its form with the mistake, which then sets the page's status.
///
/// # Errors
/// A problem that is no field's fault.
pub fn or_form(
    section: Result<Markup, Mistake>,
    status: &mut StatusCode,
    heading: &str,
    form: impl FnOnce(&Mistake) -> Markup,
) -> Result<Markup, Problem> {
    section.or_else(|mistake| {
        if mistake.field.is_empty() {
            return Err(*mistake.problem);
        }
        *status = mistake.problem.code();
        Ok(html! { section.card { h2 { (heading) } (mistake.with(&form(&mistake))) } })
    })
}

/// Blames a field for an error.
pub trait InField<T> {
    /// An outage is no field's fault.
    fn in_field(self, field: &str) -> Result<T, Mistake>;
}

impl<T, E: Into<Problem>> InField<T> for Result<T, E> {
    fn in_field(self, field: &str) -> Result<T, Mistake> {
        self.map_err(Mistake::from).map_err(|mistake| match mistake.problem.status {
            400 | 403 | 404 | 422 => Mistake { field: field.to_owned(), ..mistake },
            _ => mistake,
        })
    }
}

/// What a field takes.
#[derive(PartialEq, Eq)]
pub enum Kind {
    Text,
    /// An account, a prefix or a code, which a phone must not correct.
    Name,
    Number,
    Date,
    /// One of these values, each with its label.
    Choice(Vec<(String, String)>),
}

/// A labelled input.
pub struct Field<'a> {
    name: &'a str,
    label: Markup,
    kind: Kind,
    value: String,
    placeholder: Option<&'a str>,
    is_required: bool,
    problem: Option<&'a Problem>,
}

impl<'a> Field<'a> {
    /// It shows `mistake` if that is about this name.
    pub fn new(name: &'a str, label: impl Render, kind: Kind, value: &str, mistake: Option<&'a Mistake>) -> Self {
        let problem = mistake.filter(|mistake| mistake.field == name).map(|mistake| &*mistake.problem);
        let label = label.render();
        Self { name, label, kind, value: value.to_owned(), placeholder: None, is_required: false, problem }
    }

    pub fn required(self) -> Self {
        Self { is_required: true, ..self }
    }

    /// Adds a remark to the label.
    pub fn hint(self, hint: &str) -> Self {
        Self { label: html! { (self.label) " " span.faint { "(" (hint) ")" } }, ..self }
    }

    /// The value of an empty field.
    pub fn or(self, default: &impl ToString) -> Self {
        if self.value.is_empty() { Self { value: default.to_string(), ..self } } else { self }
    }

    pub fn placeholder(self, text: &'a str) -> Self {
        Self { placeholder: Some(text), ..self }
    }
}

impl Render for Field<'_> {
    fn render(&self) -> Markup {
        let Self { name, label, kind, value, placeholder, is_required, problem } = self;
        let invalid = problem.map(|_| "true");
        let off = (*kind != Kind::Text).then_some("off");
        html! { label.(format!("by-{name}")) {
            span { (label) }
            @if let Some(problem) = problem { span #mistake role="alert" { (sentence(problem)) } }
            @if let Kind::Choice(options) = kind {
                select name=(name) aria-invalid=[invalid] { @for (code, text) in options {
                    option value=(code) selected[code.eq_ignore_ascii_case(value.trim())] { (text) }
                } }
            } @else {
                input type=(if *kind == Kind::Date { "date" } else { "text" }) name=(name) value=(value) maxlength="256"
                    required[*is_required] placeholder=[placeholder] aria-invalid=[invalid] autofocus[problem.is_some()]
                    inputmode=[(*kind == Kind::Number).then_some("decimal")] autocapitalize=[off] autocorrect=[off]
                    autocomplete=[(*kind == Kind::Number).then_some("off")];
            }
        } }
    }
}
