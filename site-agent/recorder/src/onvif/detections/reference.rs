//! The headers with which a request names its subscription (WS-Addressing). Pure.

use quick_xml::escape::{escape, partial_escape};

use super::super::soap::ADDRESSING;
use super::super::xml::Element;

/// Of all parameters together, and of the attributes of each element.
const ELEMENTS_MAX: usize = 32;
const ATTRIBUTES_MAX: usize = 8;
const NAMESPACE_BYTES_MAX: usize = 1000;

pub(super) fn to(address: &str) -> String {
    format!("<a:To xmlns:a=\"{ADDRESSING}\">{}</a:To>", partial_escape(address))
}

/// A copy of what the camera wants back with each request. The addressing of 2004 also has properties.
pub(super) fn parameters(answer: &Element) -> String {
    let mut copy = Writer { xml: String::new(), elements_left: ELEMENTS_MAX };
    for list in ["ReferenceProperties", "ReferenceParameters"] {
        let mut scope = answer.path_to(list);
        for parameter in scope.last().copied().map(Element::children).unwrap_or_default() {
            let mark = format!(" xmlns:a=\"{ADDRESSING}\" a:IsReferenceParameter=\"true\"");
            copy.add(parameter, &mut scope, &mark);
        }
    }
    copy.xml
}

/// It is written anew, so that it is well-formed whatever the camera has sent.
struct Writer {
    xml: String,
    elements_left: usize,
}

impl Writer {
    /// `scope` has the elements around it, the outermost first.
    fn add<'a>(&mut self, element: &'a Element, scope: &mut Vec<&'a Element>, mark: &str) {
        let name = element.name();
        if self.elements_left == 0 || !is_name(name) {
            return;
        }
        self.elements_left -= 1;
        scope.push(element);
        self.xml += &format!("<{name} xmlns=\"{}\"{mark}", namespace(scope, element.prefix()));
        let mut written = vec!["xmlns".to_owned(), "IsReferenceParameter".to_owned()];
        let attributes = element.attributes().into_iter().filter(|(name, _)| !name.starts_with("xml"));
        for (number, (name, value)) in attributes.take(ATTRIBUTES_MAX).enumerate() {
            let (prefix, name) = name.split_once(':').unwrap_or(("", &name));
            if !is_name(name) || written.iter().any(|known| known == name) {
                continue;
            }
            written.push(name.to_owned());
            self.xml += &match namespace(scope, prefix) {
                own if prefix.is_empty() || own.is_empty() => format!(" {name}=\"{}\"", escape(value)),
                own => format!(" xmlns:p{number}=\"{own}\" p{number}:{name}=\"{}\"", escape(value)),
            };
        }
        self.xml += &format!(">{}", partial_escape(element.own_text()));
        for child in element.children() {
            self.add(child, scope, "");
        }
        self.xml += &format!("</{name}>");
        scope.pop();
    }
}

/// Escaped; empty if the prefix isn't declared.
fn namespace(scope: &[&Element], prefix: &str) -> String {
    let declaration = if prefix.is_empty() { "xmlns".to_owned() } else { format!("xmlns:{prefix}") };
    let found = scope.iter().rev().find_map(|element| element.attribute(&declaration));
    escape(found.filter(|found| found.len() <= NAMESPACE_BYTES_MAX).unwrap_or_default()).into_owned()
}

fn is_name(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::super::super::xml::tests::xml;
    use super::*;

    fn copied(answer: &str) -> String {
        parameters(&xml(answer))
            .replace(&format!(" xmlns:a=\"{ADDRESSING}\" a:IsReferenceParameter=\"true\""), " !")
    }

    #[test]
    fn parameters_go_back_with_their_namespaces_attributes_and_children() {
        let answer = "<e xmlns:d='urn:a&amp;b'><Header xmlns:n='urn:other'/><r xmlns:n='urn:n'>\
                      <w:ReferenceProperties><d:Old>1</d:Old></w:ReferenceProperties><w:ReferenceParameters>\
                      <d:Id kind='\"' n:of='2' w:IsReferenceParameter='1'>4&lt;2</d:Id>\
                      <Key xmlns='urn:k'><Part>7</Part><n:Part/></Key></w:ReferenceParameters></r></e>";
        assert_eq!(
            copied(answer),
            "<Old xmlns=\"urn:a&amp;b\" !>1</Old>\
             <Id xmlns=\"urn:a&amp;b\" ! kind=\"&quot;\" xmlns:p1=\"urn:n\" p1:of=\"2\">4&lt;2</Id>\
             <Key xmlns=\"urn:k\" !><Part xmlns=\"urn:k\">7</Part><Part xmlns=\"urn:n\"></Part></Key>"
        );
        assert!(to("http://camera/?a&b").ends_with(">http://camera/?a&amp;b</a:To>"));
    }

    #[test]
    fn a_copy_is_well_formed_and_limited() {
        let odd = "<ReferenceParameters><Id k='1' k='2'/><x:a\"b\">c</x:a\"b\"></ReferenceParameters>";
        assert_eq!(copied(odd), "<Id xmlns=\"\" ! k=\"1\"></Id>");
        let many = format!("<ReferenceParameters>{}", "<a><b/></a>".repeat(100));
        assert_eq!(copied(&many).matches("</").count(), ELEMENTS_MAX);
    }
}
