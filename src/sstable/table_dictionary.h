// SPDX-License-Identifier: Apache-2.0
//
// The dictionary section of a table (docs/internals/format/dense.md). All blocks depend on it, so
// it is stored twice, in pieces with checksums of their own. It can be read while one copy of each
// piece is intact.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "env/file_system.h"
#include "firn/result.h"
#include "sstable/table_format.h"

namespace firn {

// Never change these values.
enum class DictionaryKind : std::uint8_t {
  kPhrases = 1,  // An encoded PhraseList.
  kZstd = 2,
};

struct TableDictionary {
  DictionaryKind kind;
  std::string content;
};

// Returns the section, for the place at which it begins.
std::string EncodeDictionary(const TableDictionary& dictionary, table_format::Place place);

struct DictionarySection {
  TableDictionary dictionary;
  std::string stored;
  std::optional<Error> damage;  // Of a piece whose other copy is intact.
};

// Requires a footer with a dictionary. Errors do not name the table.
Result<DictionarySection> ReadDictionary(const ReadableFile& file,
                                         const table_format::Footer& footer);

}  // namespace firn
