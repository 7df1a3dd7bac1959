// SPDX-License-Identifier: Apache-2.0

/// The "name: value" lines of a status. The error comes last, and may have several lines.
pub(crate) struct StatusLines<'a> {
    fields: &'a str,
    error: Option<&'a str>,
}

impl<'a> StatusLines<'a> {
    pub(crate) fn new(text: &'a str) -> Self {
        let (fields, error) = text.split_once("\nerror: ").unzip();
        Self { fields: fields.unwrap_or(text), error }
    }

    pub(crate) fn field(&self, name: &str) -> Option<&'a str> {
        self.fields.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }

    pub(crate) fn number(&self, name: &str) -> u64 {
        self.field(name).and_then(|value| value.parse().ok()).unwrap_or(0)
    }

    pub(crate) fn error(&self) -> Option<String> {
        self.error.map(|error| error.trim_end().into())
    }
}
