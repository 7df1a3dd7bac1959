// SPDX-License-Identifier: Apache-2.0
//
// The one table of the engine's options: name, member, range, and whether an option can change
// while the database is open. Validation, SetOptions and the C and Python bindings all read it.
//
// To add an option, add a member to firn/options.h and a row to option_table.cc.
// tests/manual/options_test.py then reports what Python's stub and the reference lack.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <variant>

#include "firn/options.h"
#include "firn/result.h"

namespace firn {

struct ArchiveOptions;
struct ArchiveReaderOptions;
struct LiveOptions;
struct ReaderOptions;

// Instantiates `List` with every type that an option can have.
template <template <typename...> typename List>
using WithOptionTypes = List<bool, unsigned, std::uint64_t, std::chrono::milliseconds,
                             std::chrono::seconds, Durability, WalAppend, Compression>;

template <typename... Types>
using FieldOfAny = std::variant<Types*..., std::optional<Types>*...>;

// Points to a member of an options struct. A binding visits it with its own conversions.
using OptionField = WithOptionTypes<FieldOfAny>;

// Returns the member that has this name, or nothing if the struct has no such option.
std::optional<OptionField> FindOption(Options& options, std::string_view name);
std::optional<OptionField> FindOption(MutableOptions& options, std::string_view name);
std::optional<OptionField> FindOption(KeyspaceOptions& options, std::string_view name);
// These share a namespace with Options, so most of their names start with "archive_".
std::optional<OptionField> FindOption(ArchiveOptions& options, std::string_view name);
std::optional<OptionField> FindOption(ArchiveReaderOptions& options, std::string_view name);
std::optional<OptionField> FindOption(ReaderOptions& options, std::string_view name);
std::optional<OptionField> FindOption(ScrubOptions& options, std::string_view name);
std::optional<OptionField> FindOption(WriteOptions& options, std::string_view name);

// The names of an enumeration's values, indexed by value. The argument only selects the type.
std::span<const std::string_view> EnumeratorNames(Durability);
std::span<const std::string_view> EnumeratorNames(WalAppend);
std::span<const std::string_view> EnumeratorNames(Compression);

// kInvalidArgument that names the first option which is out of range or contradicts another.
Result<void> CheckOptions(const Options& options);

// The live options of a database that was just opened.
std::shared_ptr<LiveOptions> MakeLiveOptions(const Options& options);

// Copies the members of `changed` that are set, without checking them.
void ApplyChanges(const MutableOptions& changed, Options& options);
void ApplyChanges(const MutableOptions& changed, LiveOptions& live);

}  // namespace firn
