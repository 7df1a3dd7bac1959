// SPDX-License-Identifier: Apache-2.0
//
// Opens a database in the way that its options select: for writing, as a reader, or at a moment of
// its archive. lib/option-values.js has checked the options' types.
#pragma once

#include <napi.h>

#include <functional>
#include <memory>
#include <string>

#include "firn/database.h"
#include "firn/reader.h"
#include "mirror_warnings.h"

namespace firn::node {

struct Opened {
  Database database;
  std::shared_ptr<Reader> reader{};  // Set if the database follows a writer.
};

// Returns a function that opens the database on any thread. The option `archive` is a handle from
// `openStore`.
std::function<Result<Opened>()> OpenerOf(const std::string& location, const Napi::Object& given,
                                         MirrorWarnings& mirror_warnings);

// Likewise for a keyspace of an open database. Throws if an option cannot hold its value.
std::function<Result<Database>(const Database&)> KeyspaceOpenerOf(const std::string& name,
                                                                  const Napi::Object& given);

}  // namespace firn::node
