// SPDX-License-Identifier: Apache-2.0
//
// Generates JSON documents like those of a business application: records of many types, with
// optional fields, identifiers, timestamps, numbers and prose.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace firn::bench {

// Returns `count` different documents of exactly `bytes` bytes each, at least 100, back to back.
// They share field names and a vocabulary, but no other content. The seed determines the content;
// it changes neither the record types nor the vocabulary.
std::string MakeDocuments(std::size_t count, std::size_t bytes, std::uint64_t seed);

}  // namespace firn::bench
