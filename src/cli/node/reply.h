// SPDX-License-Identifier: Apache-2.0
//
// Serializes replies in the protocol's format.
#pragma once

#include <nlohmann/json.hpp>

#include <string>

namespace firn::node {

// Keeps fields in insertion order.
using Reply = nlohmann::ordered_json;

// Appends `value` in the protocol's format: ", " and ": " as separators, and non-ASCII characters
// as \uXXXX. A binary value holds JSON that is already serialized, and is copied unchanged.
void AppendJson(std::string& out, const Reply& value);

}  // namespace firn::node
