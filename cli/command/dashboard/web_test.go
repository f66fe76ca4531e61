package dashboard

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/cli/apiclient"
)

func TestTheViewOfARemovedUserAsksEverMoreSeldom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var door knocker
		hour := func(answer error) (sent int, last error) {
			for range 3600 {
				last = door.knock(func() error { sent++; return answer })
				time.Sleep(time.Second)
			}
			return sent, last
		}
		if sent, _ := hour(&apiclient.APIError{Status: http.StatusBadGateway}); sent != 3600 {
			t.Errorf("%d requests to an agent in trouble", sent)
		}
		if sent, err := hour(&apiclient.APIError{Status: http.StatusUnauthorized}); sent > 20 || err == nil {
			t.Errorf("%d requests of an unknown user, then %v", sent, err)
		}
		if sent, err := hour(nil); sent < 3000 || err != nil {
			t.Errorf("%d requests when the user is known again, then %v", sent, err)
		}
	})
}
