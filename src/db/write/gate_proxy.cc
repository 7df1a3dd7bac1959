// SPDX-License-Identifier: Apache-2.0
#include "db/write/gate_proxy.h"

namespace firn {
namespace {

constinit thread_local GateProxy* proxy_of_thread = nullptr;

}  // namespace

GateProxy* GateProxy::OfThisThread() { return proxy_of_thread; }

void GateProxy::Run(const std::function<void()>& work) {
  proxy_of_thread = this;
  work();
  proxy_of_thread = nullptr;
}

}  // namespace firn
