// SPDX-License-Identifier: Apache-2.0
//
// The public interface of firn/change_stream.h, which forwards to a directory or a cluster.
#include "firn/change_stream.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "db/database_handle.h"
#include "db/local_changes.h"
#include "db/remote/remote_changes.h"

namespace firn {
namespace {

Result<ChangeStream> OpenChangeStream(const internal::DatabaseHandle& database,
                                      ChangeRequest request) {
  FIRN_TRY_ASSIGN(std::unique_ptr<internal::ChangeReader> reader,
                  database.remote() != nullptr
                      ? remote::RemoteChangesSince(database.remote(), std::move(request))
                      : LocalChangesSince(database.engine_reference(), std::move(request)));
  return ChangeStream(std::move(reader));
}

}  // namespace

// The keyspace that a URL names acts as a database. Any other handle has always had all keyspaces.
Result<ChangeStream> Database::ChangesSince(std::uint64_t sequence) const {
  ChangeRequest request{.sequence = sequence};
  if (is_remote() && handle().keyspace() != nullptr &&
      handle().keyspace() == handle().remote()->root()) {
    request.scope = {.keyspace = handle().keyspace()};
  }
  return OpenChangeStream(handle(), std::move(request));
}

Result<ChangeStream> Database::ChangesSince(std::uint64_t sequence,
                                            const ChangeOptions& options) const {
  if (options.wait.count() < 0) {
    return Error{ErrorCode::kInvalidArgument, "the wait for a change must not be negative"};
  }
  ChangeRequest request{.sequence = sequence, .wait = options.wait};
  if (options.prefix || handle().keyspace() != nullptr) {
    ScanOptions range;
    range.prefix = options.prefix.value_or("");
    FIRN_TRY_ASSIGN(ScanBounds keys, BoundsOf(range));
    request.scope = {.keyspace = handle().keyspace(), .keys = std::move(keys)};
  }
  return OpenChangeStream(handle(), std::move(request));
}

ChangeStream::ChangeStream(std::unique_ptr<internal::ChangeReader> implementation)
    : implementation_(std::move(implementation)) {}
ChangeStream::ChangeStream(ChangeStream&&) noexcept = default;
ChangeStream& ChangeStream::operator=(ChangeStream&&) noexcept = default;
ChangeStream::~ChangeStream() = default;
Result<std::optional<Change>> ChangeStream::Next() { return implementation_->Next(); }
std::uint64_t ChangeStream::sequence() const { return implementation_->sequence(); }
void ChangeStream::Close() const { implementation_->Close(); }
std::optional<std::chrono::system_clock::time_point> ChangeStream::write_time() const {
  return implementation_->write_time();
}

}  // namespace firn
