// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/xml.h"

#include <expat.h>

#include <climits>
#include <memory>
#include <utility>

#include "archive/s3/text.h"
#include "base/text/ascii.h"

namespace firn::s3 {
namespace {

struct XmlBuilder {
  static constexpr std::size_t kDepthMax = 16;
  static constexpr std::size_t kElementsMax = 100'000;  // A page of a listing has about 10,000.

  XML_Parser parser;
  std::vector<XmlElement> open{1};  // The first receives the root.
  std::size_t elements = 0;

  static void Start(void* self, const char* name, const char** /*attributes*/) {
    auto& builder = *static_cast<XmlBuilder*>(self);
    builder.open.push_back({.name = name});
    if (builder.open.size() > kDepthMax || ++builder.elements > kElementsMax) {
      XML_StopParser(builder.parser, XML_FALSE);
    }
  }
  static void End(void* self, const char* /*name*/) {
    std::vector<XmlElement>& open = static_cast<XmlBuilder*>(self)->open;
    open[open.size() - 2].children.push_back(std::move(open.back()));
    open.pop_back();
  }
  static void Text(void* self, const char* text, int length) {
    static_cast<XmlBuilder*>(self)->open.back().text.append(text, static_cast<std::size_t>(length));
  }
};

}  // namespace

std::string XmlElement::TextOf(std::string_view descendant) const {
  for (const XmlElement& child : children) {
    std::string found = child.name == descendant ? child.text : child.TextOf(descendant);
    if (!found.empty()) {
      return found;
    }
  }
  return {};
}

std::optional<XmlElement> ParseXml(std::string_view document) {
  document = text::Trim(document);  // A slow request is kept alive with leading spaces.
  if (document.empty() || document.size() > INT_MAX) {
    return std::nullopt;
  }
  const std::unique_ptr<XML_ParserStruct, void (*)(XML_Parser)> parser(XML_ParserCreate(nullptr),
                                                                       XML_ParserFree);
  if (parser == nullptr) {
    return std::nullopt;
  }
  XmlBuilder builder{parser.get()};
  XML_SetUserData(parser.get(), &builder);
  XML_SetElementHandler(parser.get(), XmlBuilder::Start, XmlBuilder::End);
  XML_SetCharacterDataHandler(parser.get(), XmlBuilder::Text);
  XML_SetStartDoctypeDeclHandler(parser.get(), [](void* self, auto... /*declaration*/) {
    XML_StopParser(static_cast<XmlBuilder*>(self)->parser, XML_FALSE);
  });
  if (XML_Parse(parser.get(), document.data(), static_cast<int>(document.size()), XML_TRUE) !=
      XML_STATUS_OK) {
    return std::nullopt;
  }
  return std::move(builder.open.front().children.front());
}

std::string XmlLeaf(std::string_view name, std::string_view text) {
  std::string leaf = std::string("<").append(name).append(">");
  for (const char c : text) {
    switch (c) {
      case '&': leaf += "&amp;"; break;
      case '<': leaf += "&lt;"; break;
      case '>': leaf += "&gt;"; break;
      default: leaf += c;
    }
  }
  return leaf.append("</").append(name).append(">");
}

}  // namespace firn::s3
