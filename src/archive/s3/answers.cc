// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/answers.h"

#include <algorithm>
#include <utility>

#include "archive/s3/xml.h"
#include "base/text/percent.h"

namespace firn::s3 {
namespace {

// GLACIER_IR and Google's ARCHIVE are readable at once.
bool MayBeOffline(const XmlElement& object) {
  const std::string storage_class = object.TextOf("StorageClass");
  return storage_class == "GLACIER" || storage_class == "DEEP_ARCHIVE";
}

}  // namespace

std::optional<std::string> TakeRange(HttpResponse& response, std::uint64_t offset,
                                     std::uint64_t length) {
  std::string& body = response.body;
  if (response.status == 416) {  // The range starts at or after the end.
    return std::string();
  }
  if (response.status == 200) {  // HTTP lets a server ignore the range.
    if (!response.headers.contains("content-length") &&
        !response.headers.contains("transfer-encoding")) {
      return std::nullopt;
    }
    body.erase(0, offset);
    body.resize(std::min<std::uint64_t>(body.size(), length));
    return std::move(body);
  }
  const std::string range = ValueOf(response.headers, "content-range");
  const std::optional<std::uint64_t> size = ParseNumber(range.substr(range.rfind('/') + 1));
  if (response.status != 206 || !size ||
      body.size() != std::min(length, *size - std::min(offset, *size)) ||
      (!body.empty() && !range.starts_with("bytes " + std::to_string(offset) + "-"))) {
    return std::nullopt;
  }
  return std::move(body);
}

std::optional<ListPage> ParseListPage(std::string_view xml, bool marks_offline) {
  const std::optional<XmlElement> root = ParseXml(xml);
  if (!root || root->name != "ListBucketResult") {
    return std::nullopt;
  }
  ListPage page;
  const bool is_encoded = root->TextOf("EncodingType") == "url";  // A server may ignore the wish.
  for (const XmlElement& child : root->children) {
    if (child.name == "Contents") {
      const std::optional<std::uint64_t> bytes = ParseNumber(child.TextOf("Size"));
      std::optional<std::string> key = child.TextOf("Key");
      if (is_encoded) {
        std::ranges::replace(*key, '+', ' ');
        key = text::PercentDecode(*key);
      }
      if (!bytes || !key) {
        return std::nullopt;
      }
      page.objects.push_back({*std::move(key), marks_offline && MayBeOffline(child) ? 0 : *bytes});
    }
  }
  if (root->TextOf("IsTruncated") == "true") {
    page.next_token = root->TextOf("NextContinuationToken");
    if (page.next_token.empty()) {
      return std::nullopt;
    }
  }
  return page;
}

}  // namespace firn::s3
