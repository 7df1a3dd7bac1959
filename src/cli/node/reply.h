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
//
// Returns false if a string is not UTF-8, which JSON cannot hold. Its invalid bytes are then
// spelled \xNN, which suits a message but must not pass for data.
bool AppendJson(std::string& out, const Reply& value);

}  // namespace firn::node
