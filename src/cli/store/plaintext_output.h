// SPDX-License-Identifier: Apache-2.0
//
// How a command learns that the data it copies has an archive key. `firn backup` then needs the
// key. A copy that is plain by nature, such as a dump, warns instead
// (db/directory/plaintext_warning.h).
#pragma once

#include <optional>
#include <string>

#include "cli/store/client_command.h"
#include "client/calls/retry_loop.h"
#include "db/directory/plaintext_warning.h"

namespace firn::cli {

// `directory` is an embedded database, or the store of a node.
bool DirectoryHasArchiveKey(const std::string& directory);

// Wraps `send`, so that the value of a trailer replaces the response.
using SendFunction = decltype(client::CallSpec::send);
SendFunction ReturningTrailer(const char* name, SendFunction send);

// These ask a node for its status. They return false if it is too old to tell.
client::Reply<bool> NodeHasArchiveKey(const ClientContext& context);
client::Reply<bool> NodeHasArchiveKey(client::RetryLoop& calls, const char* status_path,
                                      client::CallOptions options);

// For a command without --strict.
void PrintWarning(const std::string& command, const std::string& warning);

// The output of a command that cannot encrypt. It needs a warning unless its source is known to
// have no key. A user who gives a key, by flag or in FIRN_ARCHIVE_KEY_FILE, expects encryption
// whatever the source reports.
struct PlaintextFile {
  std::optional<std::string> Warning() const;

  std::string path;  // "-" for standard output.
  client::Reply<bool> source_has_key;
  bool has_key_flag = false;
};

}  // namespace firn::cli
