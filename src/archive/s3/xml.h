// SPDX-License-Identifier: Apache-2.0
//
// The answers of S3 and STS as trees of elements, parsed by Expat. Attributes are dropped.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace firn::s3 {

struct XmlElement {
  std::string name{};
  std::string text{};
  std::vector<XmlElement> children{};

  // Returns the text of the first descendant with this name, or an empty string.
  std::string TextOf(std::string_view descendant) const;
};

// Returns the root, or nullopt if the document is malformed, deeply nested or has a DTD.
std::optional<XmlElement> ParseXml(std::string_view document);

// Returns "<name>text</name>", with the text escaped.
std::string XmlLeaf(std::string_view name, std::string_view text);

}  // namespace firn::s3
