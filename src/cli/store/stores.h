// SPDX-License-Identifier: Apache-2.0
//
// The three implementations of Store.
#pragma once

#include <memory>
#include <string>

#include "cli/common/file_owner.h"
#include "cli/store/etcd_connection.h"
#include "cli/store/store.h"
#include "client/client.h"
#include "firn/database.h"
#include "firn/reader.h"

namespace firn::cli {

std::unique_ptr<Store> NewDirectoryStore(Database database,
                                         std::unique_ptr<OwnerKeeper> owner_keeper = nullptr);
std::unique_ptr<Store> NewDirectoryStore(Reader reader);
// `client` must outlive the result. `staleness` applies to SelectKeyspace.
std::unique_ptr<Store> NewFirnStore(client::Client& client, client::CallOptions options,
                                    Staleness staleness = {});
std::unique_ptr<Store> NewEtcdStore(std::unique_ptr<EtcdConnection> connection);

}  // namespace firn::cli
