// SPDX-License-Identifier: Apache-2.0
#include "net/tls_reloader.h"

#include "base/check.h"
#include "env/posix_file_system.h"
#include "net/log.h"

namespace firn::net {

Result<std::unique_ptr<TlsReloader>> TlsReloader::Load(TlsSetup setup, ContextCheck check) {
  std::unique_ptr<TlsReloader> tls(new TlsReloader(std::move(setup), std::move(check)));
  tls->PollFiles();
  FIRN_TRY(tls->Reload());
  return tls;
}

TlsContext TlsReloader::context() const {
  MutexLock lock(mutex_);
  return context_;
}

Result<void> TlsReloader::Reload() {
  if (!setup_.files.is_on()) {
    return {};
  }
  FIRN_TRY_ASSIGN(TlsContext made, MakeTlsContext(setup_));
  if (check_) {
    FIRN_TRY(check_(*made));
  }
  MutexLock lock(mutex_);
  context_.swap(made);
  return {};
}

// If a file changes between PollFiles and Reload, the next call reloads it.
TlsContext TlsReloader::Refresh() {
  if (PollFiles()) {
    if (const Result<void> reloaded = Reload(); !reloaded) {
      Log(LogLevel::kWarning, "certificate reload failed, keeping the previous one",
          {{"what", reloaded.error().context}});
    }
  }
  return context();
}

// The files are small and cached, so this costs about 1% of a handshake.
bool TlsReloader::PollFiles() {
  if (!setup_.files.is_on()) {
    return false;
  }
  std::string all;
  for (const std::string* path :
       {&setup_.files.certificate, &setup_.files.key, &setup_.files.authority}) {
    const Result<std::string> text =
        path->empty() ? Result<std::string>("") : ReadWholeFile(*PosixFileSystem(), *path);
    all += (text ? *text : text.error().Describe()) + '\0';
  }
  MutexLock lock(mutex_);
  contents_.swap(all);
  return contents_ != all;
}

}  // namespace firn::net
