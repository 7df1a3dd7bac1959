// SPDX-License-Identifier: Apache-2.0
//
// Checks and reads the successful answers to GetObject and ListObjectsV2.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "archive/s3/http_client.h"
#include "firn/object_store.h"

namespace firn::s3 {

// Takes the range that was asked for, which has at least one byte. Returns nullopt if the answer
// holds another range, or may be cut short.
std::optional<std::string> TakeRange(HttpResponse& response, std::uint64_t offset,
                                     std::uint64_t length);

struct ListPage {
  // The names are whole keys, including the prefix. Any page may be empty.
  std::vector<ObjectInfo> objects{};
  std::string next_token{};  // Empty on the last page.
};

// See MarksOfflineObjects.
std::optional<ListPage> ParseListPage(std::string_view xml, bool marks_offline = false);

}  // namespace firn::s3
