package dashboard

var CreateByForm = createByForm
