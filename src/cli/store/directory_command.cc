// SPDX-License-Identifier: Apache-2.0
#include "cli/store/directory_command.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "base/check.h"
#include "cli/common/file_owner.h"
#include "cli/common/path_kind.h"
#include "cli/store/directory_opener.h"
#include "cli/store/stores.h"
#include "db/directory/location.h"
#include "env/posix_descriptor.h"
#include "env/posix_file_system.h"
#include "env/url.h"

namespace firn::cli {

namespace {

// A reader refuses some damage that a read-only database reads around.
Result<std::unique_ptr<Store>> OpenForReading(const StoreFlags& flags, Options options) {
  FIRN_TRY(RequireSource(flags.directory, PathKind::kDatabase));
  FIRN_TRY(CheckDatabaseLocation(flags.directory, /*may_create=*/false));
  const auto followed = flags.opener->Follow(flags.directory, options);
  if (followed) {
    return NewDirectoryStore(Reader(*followed));
  }
  if (followed.error().code != ErrorCode::kCorruption) {
    return followed.error();
  }
  options.create_if_missing = false;
  options.read_only = true;
  Result<Database> database = flags.opener->Open(flags.directory, options);
  if (!database) {
    return followed.error();
  }
  return NewDirectoryStore(*std::move(database));
}

Result<std::unique_ptr<Store>> OpenForWriting(const StoreFlags& flags, Options options) {
  FIRN_TRY(RejectNodeDirectory(flags.directory));
  FIRN_TRY(flags.creates ? RequireTarget(flags.directory, {PathKind::kDatabase})
                         : RequireSource(flags.directory, PathKind::kDatabase));
  options.create_if_missing = flags.creates;
  options.read_only = false;
  auto owner_keeper = std::make_unique<OwnerKeeper>(flags.directory);
  FIRN_TRY_ASSIGN(Database database, flags.opener->Open(flags.directory, options));
  return NewDirectoryStore(std::move(database), std::move(owner_keeper));
}

const char* HowToCreate(StoreAccess access) {
  return access == StoreAccess::kCreate ? "; --create creates it" : "";
}

// --create makes only the last directory of a path, so that a missing mount is noticed.
std::string HowToCreateDirectory(const StoreFlags& flags, StoreAccess access) {
  const std::string parent = posix::ParentOf(flags.directory);
  std::error_code error;
  if (std::filesystem::exists(parent, error) ||
      (access != StoreAccess::kCreate && !flags.creates)) {
    return flags.creates ? "" : HowToCreate(access);
  }
  return "; create the parent directory " + parent + (flags.creates ? "" : ", and add --create");
}

Reply<std::unique_ptr<Store>> InKeyspace(std::unique_ptr<Store> store, const StoreFlags& flags,
                                         StoreAccess access) {
  if (flags.keyspace.empty()) {
    return store;
  }
  const Reply<Done> selected = flags.creates && access != StoreAccess::kRead
                                   ? store->CreateKeyspace(flags.keyspace, {})
                                   : store->SelectKeyspace(flags.keyspace);
  if (selected) {
    return store;
  }
  client::Failure failure = selected.error();
  failure.context += failure.kind == client::FailureKind::kNoKeyspace ? HowToCreate(access) : "";
  return failure;
}

Reply<std::unique_ptr<Store>> OpenDirectoryStore(const StoreFlags& flags, StoreAccess access,
                                                 const Options& options) {
  Result<std::unique_ptr<Store>> store = access == StoreAccess::kRead
                                             ? OpenForReading(flags, options)
                                             : OpenForWriting(flags, options);
  if (!store) {
    client::Failure failure = AsFailure(store.error());
    if (store.error().code == ErrorCode::kBusy && access != StoreAccess::kRead) {
      failure.context += "; stop that process to write, or only read";
    } else if (store.error().code == ErrorCode::kNotFound && RequireTarget(flags.directory)) {
      failure.context += HowToCreateDirectory(flags, access);
    }
    return failure;
  }
  return InKeyspace(*std::move(store), flags, access);
}

}  // namespace

DirectoryCommand::DirectoryCommand(const ClientRoot& root, const std::string& name,
                                   const std::string& summary, const std::string& examples,
                                   StoreAccess access)
    : ClientCommand(root, name, summary, examples),
      access_(access),
      store_flags_(New<StoreFlags>()),
      scopes_(New(FlagScopes{.directory = {"--archive", KeyFlag::kName},
                             .cluster = {"--endpoints", "--node"}})) {
  Bind("--data", store_flags_.directory,
       "Use the embedded database in this directory, or a cluster's URL");
  UseDataAsLocation(store_flags_.directory);
  if (access == StoreAccess::kCreate) {
    Bind("--create", store_flags_.creates, "Create the database and keyspace if missing");
  }
  if (access == StoreAccess::kRead) {
    store_flags_.opener = &DirectoryOpener::AddTo(*this);
  } else {
    store_flags_.opener = &DirectoryOpener::AddToWriter(*this);
    RequireDataFor("--keep-changes");
  }
}

void DirectoryCommand::AddKeyspaceFlag() const {
  const auto check = [](const std::string& name) {
    return name.empty() ? "must not be empty" : "";
  };
  Bind("--keyspace", store_flags_.keyspace, "Use this keyspace").Check({.error_of = check});
  OverrideUrlKeyspaceWith("--keyspace");
}

void DirectoryCommand::OverrideUrlKeyspaceWith(const std::string& flag) const {
  scopes_.keyspace_overrides.push_back(flag);
}

void DirectoryCommand::RequireDataFor(const std::string& flag) const {
  scopes_.directory.push_back(flag);
}

void DirectoryCommand::AllowWithoutData(const std::string& flag) const {
  std::erase(scopes_.directory, flag);
}

void DirectoryCommand::ExcludeDataFor(const std::string& flag) const {
  scopes_.cluster.push_back(flag);
}

void DirectoryCommand::Run(std::function<Outcome(const ClientContext&)> action) const {
  ClientCommand::Run([*this, action = std::move(action)](const ClientContext& context) -> Outcome {
    const std::vector<std::string>& overrides = scopes_.keyspace_overrides;
    if (!overrides.empty() &&
        std::ranges::none_of(overrides, [this](const std::string& flag) { return Has(flag); })) {
      store_flags_.keyspace = context.url_keyspace;
    }
    FIRN_TRY(CheckFlags());
    return action(context);
  });
}

Result<void> DirectoryCommand::CheckFlags() const {
  for (const std::string& flag : has_directory() ? scopes_.cluster : scopes_.directory) {
    if (Has(flag)) {
      const char* const needed = has_url_as_data() ? "a directory as --data" : "--data";
      return Error{ErrorCode::kInvalidArgument, has_directory() ? "specify either --data or " + flag
                                                                : flag + " requires " + needed};
    }
  }
  // A script that passes --create must work with either kind of location.
  if (store_flags_.creates && !has_directory() && !has_url_as_data() &&
      store_flags_.keyspace.empty()) {
    return Error{ErrorCode::kInvalidArgument, "--create requires --data or --keyspace"};
  }
  if (has_directory() && store_flags_.directory.empty()) {
    return Error{ErrorCode::kInvalidArgument, "--data must not be empty"};
  }
  return RequireLocalPath(*PosixFileSystem(), store_flags_.directory);
}

Reply<std::unique_ptr<Store>> DirectoryCommand::OpenDirectory(const Options& options) const {
  return OpenDirectoryStore(store_flags_, access(), options);
}

Reply<std::unique_ptr<Store>> DirectoryCommand::OpenCluster(const ClientContext& context,
                                                            Staleness staleness) const {
  return InKeyspace(NewFirnStore(*context.client, context.options, staleness), store_flags_,
                    access());
}

Result<void> DirectoryCommand::RejectLocationAsKey(const std::string& argument) const {
  if (has_directory() || has_url_as_data() || Has("--endpoints") || Has("--node")) {
    return {};
  }
  const PathKind kind = RecognizePath(argument).value_or(PathKind::kMissing);
  if (kind != PathKind::kDatabase && kind != PathKind::kNode && !HasClusterScheme(argument)) {
    return {};
  }
  return Error{ErrorCode::kInvalidArgument,
               "the argument is a key, but looks like a location: pass " +
                   (kind == PathKind::kDatabase ? "--data " + argument + " for that database, or "
                                                : std::string()) +
                   "--endpoints to name the cluster"};
}

Outcome RunAndClose(const Reply<std::unique_ptr<Store>>& store,
                    const std::function<Outcome(Store&)>& action) {
  if (!store) {
    return store.error();
  }
  Outcome outcome = action(**store);
  const Reply<Done> closed = (*store)->Close();
  return closed || !std::holds_alternative<int>(outcome) ? std::move(outcome) : closed.error();
}

}  // namespace firn::cli
