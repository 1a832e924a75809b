// Package groups looks up and caches the groups that the front end's machine knows for a user. With
// --manage-gids they replace those that an NFS call names, 16 at most. It knows nothing of NFS's
// messages.
//
// Start reading at Backend.Invoke.
package groups

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// An answer is renewed in the background from refreshAge on, and not used from maxAge on. So a
	// busy user never waits again, and a membership that has ended counts no longer than that.
	refreshAge    = 30 * time.Second
	maxAge        = time.Minute
	lookUpTimeout = 10 * time.Second

	usersMax   = 1 << 14 // in the cache
	lookUpsMax = 64      // at a time; each is a process

	// A call that waits holds a slot of its connection, which all users of a machine share. So
	// beyond waitersMax, a user's calls that can be repeated wait only until the look-up has taken
	// briefWait.
	waitersMax = 4
	briefWait  = 500 * time.Millisecond
)

var errSlow = errors.New("the look-up of the user's groups has not ended")

// Cache has the groups of recent users, with one look-up at a time for each.
type Cache struct {
	ctx     context.Context // ends the look-ups
	lookUp  LookUp
	log     *slog.Logger
	running *semaphore.Weighted
	instead string // for the log

	mu    sync.Mutex // also guards the users' fields
	users map[uint32]*user
}

// NewCache returns a Cache whose look-ups end with ctx. instead says which groups its caller gives
// a user after a failed look-up.
func NewCache(ctx context.Context, lookUp LookUp, log *slog.Logger, instead string) *Cache {
	return &Cache{
		ctx: ctx, lookUp: lookUp, log: log, instead: instead,
		running: semaphore.NewWeighted(lookUpsMax), users: make(map[uint32]*user),
	}
}

// Of waits for a user's groups, the main one first. They are nil if the look-up fails; an error
// means that ctx has ended. The caller must not change them.
func (c *Cache) Of(ctx context.Context, uid uint32) ([]uint32, error) {
	return c.groups(ctx, uid, false)
}

type user struct {
	gids    []uint32      // nil: the look-up has failed
	asked   time.Time     // when the look-up began that gave them
	pending chan struct{} // closed when the current look-up ends; nil: there is none
	began   time.Time     // that look-up
	waiters int           // for that
}

// groups returns a user's groups, or nil if the look-up fails. The caller must not change them.
func (c *Cache) groups(ctx context.Context, uid uint32, repeatable bool) ([]uint32, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	u := c.user(uid)
	age := time.Since(u.asked)
	if age >= refreshAge && u.pending == nil {
		u.pending, u.began, u.waiters = make(chan struct{}), time.Now(), 0
		go c.refresh(uid, u)
	}
	if age < maxAge {
		return u.gids, nil
	}
	var impatient <-chan time.Time
	if u.waiters++; repeatable && u.waiters > waitersMax {
		impatient = time.After(briefWait - time.Since(u.began))
	}
	var err error
	pending := u.pending
	c.mu.Unlock()
	select {
	case <-pending:
	case <-impatient:
		err = errSlow
	case <-ctx.Done():
		err = ctx.Err()
	}
	c.mu.Lock()
	return u.gids, err
}

// user returns a user's entry. A full cache drops any other. The caller holds mu.
func (c *Cache) user(uid uint32) *user {
	if u := c.users[uid]; u != nil {
		return u
	}
	for other := range c.users {
		if len(c.users) < usersMax {
			break
		}
		delete(c.users, other)
	}
	c.users[uid] = new(user)
	return c.users[uid]
}

func (c *Cache) refresh(uid uint32, u *user) {
	ctx, cancel := context.WithTimeout(c.ctx, lookUpTimeout)
	defer cancel()
	var gids []uint32
	err := c.running.Acquire(ctx, 1)
	if err == nil {
		gids, err = c.lookUp(ctx, uid)
		c.running.Release(1)
	}
	c.mu.Lock()
	changed := u.gids != nil || u.asked.IsZero()
	close(u.pending)
	u.gids, u.asked, u.pending = gids, u.began, nil
	c.mu.Unlock()
	if err != nil && changed && c.ctx.Err() == nil {
		c.log.Warn("looking up a user's groups failed, so the user has "+c.instead, "uid", uid, "err", err)
	}
}
