const express = require('express');
const axios = require('axios');
const serve = require('./serve');

const FIXED = process.env.FIXED === '1';
const app = express();
const rates = axios.create({ baseURL: `http://127.0.0.1:${process.env.API}`, timeout: 1500, proxy: false });

async function price(req, res) {
  const { data } = await rates.get('/rate');
  res.json({ price: 7 * data.rate });
}

app.get('/price', FIXED ? (req, res, next) => price(req, res).catch((error) => next(new Error(error.message))) : price);

serve(app);
