// SPDX-License-Identifier: Apache-2.0
//
// A command that works on any Store. Besides the flags of a ClientCommand, which select firn.v1, it
// has --data DIR with --keyspace NAME and --create, and --etcd with --etcd-endpoint ADDRESS.
//
//   const StoreCommand command(root, "count", "Count keys", "  firn count\n", StoreAccess::kRead);
//   command.Run([command](const ClientContext& context) -> Outcome {
//     FIRN_TRY_ASSIGN(const std::unique_ptr<Store> store, command.Open(context));
//     …
//   });
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "cli/store/client_command.h"
#include "cli/store/store.h"
#include "firn/options.h"

namespace firn::cli {

// What a command may do to a directory. Only kCreate has the flag --create.
enum class StoreAccess : std::uint8_t {
  kRead,    // Changes no file, and works while another process writes.
  kWrite,   // The database and the keyspace must exist.
  kCreate,  // As kWrite, but --create creates them.
};

class DirectoryOpener;

struct StoreFlags {
  std::string directory{};
  const DirectoryOpener* opener = nullptr;
  std::string keyspace{};
  bool creates = false;
  bool is_read_only = false;  // Lowers the access to kRead. Has no flag.
  bool is_etcd = false;
  std::string etcd_endpoint{};
};

class StoreCommand : public ClientCommand {
 public:
  StoreCommand(const ClientRoot& root, const std::string& name, const std::string& summary,
               const std::string& examples, StoreAccess access);

  // The rest is for the command's action. With a directory, its context has no client.
  StoreKind kind() const;
  // A command may change them before Open, for example to create without --create.
  StoreFlags& store_flags() const { return store_flags_; }
  // `context` must outlive the result. `options` tune a directory; the access overrides those that
  // say whether to create or write.
  Reply<std::unique_ptr<Store>> Open(const ClientContext& context,
                                     const Options& options = {}) const;
  // Opens the store, runs `action` and closes the store.
  Outcome WithStore(const ClientContext& context,
                    const std::function<Outcome(Store&)>& action) const;
  // For a read that found nothing: warns if the cluster's other API has keys in this span.
  void PointToOtherApi(const ClientContext& context, const KeySpan& keys) const;

  // Rejects flags that contradict each other. Open does so too.
  Result<void> CheckFlags() const;

 private:
  StoreAccess access_;
  StoreFlags& store_flags_;
};

}  // namespace firn::cli
