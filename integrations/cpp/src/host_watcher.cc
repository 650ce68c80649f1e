#include "host_watcher.h"

#include <algorithm>
#include <map>
#include <utility>

namespace quorumshift {
namespace {

using Lock = std::unique_lock<std::mutex>;

constexpr std::chrono::milliseconds kConnectEvery{200};
// Between calls that the storage host ends or refuses.
constexpr std::chrono::milliseconds kFirstPause{20}, kLongestPause{10000};

}  // namespace

std::shared_ptr<HostWatcher> HostWatcher::of(const std::string& socket) {
  static std::mutex mutex;
  static auto* const watchers = new std::map<std::string, std::weak_ptr<HostWatcher>>;
  const Lock lock(mutex);
  std::weak_ptr<HostWatcher>& known = (*watchers)[socket];
  std::shared_ptr<HostWatcher> watcher = known.lock();
  if (watcher == nullptr) known = watcher = std::make_shared<HostWatcher>(socket);
  return watcher;
}

HostWatcher::HostWatcher(std::string socket)
    : socket_(std::move(socket)), thread_([this] { run(); }) {}

HostWatcher::~HostWatcher() {
  Lock lock(mutex_);
  has_ended_ = true;
  changed_->set();
  lock.unlock();
  thread_.join();
}

void HostWatcher::add(const void* owner, Awaited awaited) {
  const Lock lock(mutex_);
  entries_.emplace_back();
  entries_.back().owner = owner;
  entries_.back().awaited = std::move(awaited);
  if (connection_ != nullptr) changed_->set();
}

void HostWatcher::remove(const void* owner) {
  Lock lock(mutex_);
  for (;; worked_.wait(lock)) {
    const auto entry = std::find_if(entries_.begin(), entries_.end(),
                                    [owner](const Entry& one) { return one.owner == owner; });
    if (entry == entries_.end()) return;
    if (entry->state == State::kWorking) continue;
    if (entry->worker.joinable()) entry->worker.join();
    entry->owner = nullptr;
    if (entry->stream != nullptr) entry->stream->stop();
    return changed_->set();
  }
}

void HostWatcher::run() {
  Clock::time_point next_attempt;
  for (Lock lock(mutex_); !has_ended_; lock.lock()) {
    const auto changed = changed_ = std::make_shared<EndSignal>();
    if (connection_ == nullptr && Clock::now() >= next_attempt) {
      lock.unlock();
      auto connection = Http2Connection::connect(socket_);
      next_attempt = Clock::now() + kConnectEvery;
      lock.lock();
      connection_ = std::move(connection);
    }
    const Clock::time_point due = advance_all();
    const bool is_connected = connection_ != nullptr;
    const pollfd socket = is_connected ? connection_->awaited() : pollfd{-1, 0, 0};
    lock.unlock();
    changed->wait(socket.fd, socket.events, is_connected ? due : next_attempt);
  }
}

HostWatcher::Clock::time_point HostWatcher::advance_all() {
  if (connection_ != nullptr && !connection_->is_usable()) disconnect();
  for (Entry& entry : entries_) {
    if (!advance(&entry)) disconnect();
  }
  Clock::time_point due = Clock::time_point::max();
  for (Entry& entry : entries_) {
    if (entry.stream != nullptr && entry.stream->is_closed()) entry.stream = nullptr;
    const bool wants_call = entry.owner && !entry.stream && entry.state == State::kWaiting;
    if (wants_call) due = std::min(due, entry.next_call);
    // Sending for a later entry may have got as far as this one's request.
    if (entry.stream != nullptr && entry.stream->is_starved()) due = Clock::now();
  }
  entries_.remove_if([](const Entry& entry) { return !entry.owner && !entry.stream; });
  return due;
}

bool HostWatcher::advance(Entry* entry) {
  if (entry->owner != nullptr && entry->state == State::kDone) {
    entry->worker.join();
    entry->state = State::kWaiting;
    entry->pause = {};
    entry->next_call = {};
    if (entry->stream != nullptr) entry->stream->stop();
  }
  if (entry->stream != nullptr) return connection_->advance(entry->stream.get());
  const bool is_due = connection_ != nullptr && entry->owner != nullptr &&
                      entry->state == State::kWaiting && Clock::now() >= entry->next_call;
  return !is_due || call(entry);
}

bool HostWatcher::call(Entry* entry) {
  entry->pause = std::min(std::max(kFirstPause, 2 * entry->pause), kLongestPause);
  entry->next_call = Clock::now() + entry->pause;
  entry->call.path = kServicePath + entry->awaited.method;
  entry->call.next = GrpcCall::only(entry->awaited.request);
  entry->call.on_message = [this, entry](const char* bytes, size_t size) {
    const std::string message(bytes, size);
    // The storage host repeats its request in the next call if it still waits.
    if (entry->state != State::kWaiting || !entry->awaited.brings_work(message)) return true;
    entry->state = State::kWorking;
    entry->worker = std::thread([this, entry, message] { work(entry, message); });
    return true;
  };
  entry->stream = std::make_unique<Http2Stream>(&entry->call);
  return connection_->begin(entry->stream.get());
}

void HostWatcher::work(Entry* entry, const std::string& message) {
  Awaited next = entry->awaited.work(message);
  const Lock lock(mutex_);
  entry->awaited = std::move(next);
  entry->state = State::kDone;
  worked_.notify_all();
  changed_->set();
}

void HostWatcher::disconnect() {
  connection_ = nullptr;
  for (Entry& entry : entries_) {
    entry.stream = nullptr;
    entry.pause = {};
    entry.next_call = {};
  }
}

}  // namespace quorumshift
