package local

import (
	"net/http"

	"ddocker/api/wire"
)

// PathImageClues answers with the [engine.ImageClues] of the image whose ID is the query's "id".
const PathImageClues = "/ddocker/local/image-clues"

func (l *Local) imageClues(w http.ResponseWriter, r *http.Request) {
	clues, err := l.Cfg.Engine.ReadImageClues(r.Context(), l.Cfg.EngineImage(r.Context(), r.URL.Query().Get("id")))
	if err != nil {
		wire.FailWith(w, err)
		return
	}
	wire.Reply(w, http.StatusOK, clues)
}
