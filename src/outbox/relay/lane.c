/* relay/lane: the states of a lane under a worker's lease, and the queues that hold such lanes.
 *
 *   CLAIMED -> WAITING -> SENDING or BATCHED -> RETURNED -> FINISHED -> CLOSED
 *
 * A lane that has returned waits again if its run has more messages. One that is not to be sent goes straight to
 * FINISHED. One whose lease is lost, whose process is crashing, or whose handler has settled it, is closed at once.
 * Only the worker's thread changes the state. */
#include "base/assert.h"
#include "relay/relay_internal.h"

#define TO(state) (1U << TRILHA_LANE_##state)

static const unsigned TRANSITIONS[] = {
    [TRILHA_LANE_CLAIMED] = TO(WAITING) | TO(FINISHED),
    [TRILHA_LANE_WAITING] = TO(SENDING) | TO(BATCHED) | TO(FINISHED) | TO(CLOSED),
    [TRILHA_LANE_SENDING] = TO(RETURNED),
    [TRILHA_LANE_BATCHED] = TO(RETURNED),
    [TRILHA_LANE_RETURNED] = TO(WAITING) | TO(FINISHED) | TO(CLOSED),
    [TRILHA_LANE_FINISHED] = TO(CLOSED),
    [TRILHA_LANE_CLOSED] = 0,
};

void trilha_relay_set_state(trilha_sending *lane, trilha_lane_state state) {
  TRILHA_ASSERT((TRANSITIONS[lane->state] & (1U << state)) != 0);
  TRILHA_ASSERT(lane->at <= lane->count);
  lane->state = state;
}

void trilha_relay_await_turn(trilha_sending *lane) {
  TRILHA_ASSERT(lane->at < lane->count);
  trilha_relay_set_state(lane, TRILHA_LANE_WAITING);
  trilha_relay_put(&lane->round->waiting, lane);
}

void trilha_relay_put(trilha_relay_queue *queue, trilha_sending *lane) {
  lane->next = NULL;
  if (queue->tail == NULL)
    queue->head = lane;
  else
    queue->tail->next = lane;
  queue->tail = lane;
  queue->count++;
}

trilha_sending *trilha_relay_take(trilha_relay_queue *queue) {
  trilha_sending *lane = queue->head;
  if (lane == NULL) return NULL;
  queue->head = lane->next;
  if (queue->head == NULL) queue->tail = NULL;
  queue->count--;
  return lane;
}
