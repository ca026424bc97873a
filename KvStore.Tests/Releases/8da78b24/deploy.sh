kvctl sync shop.env {shop}/env/ --prune --yes --wait 3m --service shop --min 3 --undo-on-failure
